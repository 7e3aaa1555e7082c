apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "andyx.name" . }}
  labels:
    {{- include "andyx.labels" . | nindent 4 }}
data:
  server.toml: |
    {{- include "andyx.config" . | trim | nindent 4 }}
