{{- if .Values.restore }}
{{- $_ := required "restore needs objectStore.url" (.Values.objectStore).url }}
# The StatefulSet finds the volume of node 1 by this name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ include "andyx.name" . }}-1
  labels:
    {{- include "andyx.selector" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{ include "andyx.claim" . | trim }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so each revision has its own.
  name: {{ include "andyx.name" . | trunc 48 | trimSuffix "-" }}-restore-{{ .Release.Revision }}
  labels:
    {{- include "andyx.labels" . | nindent 4 }}
spec:
  # A new pod continues the restore, unless the last one has rejected it or its options.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {operator: In, values: [1, 3]}
  template:
    metadata:
      # The Services must not select this pod.
      labels:
        app.kubernetes.io/name: andyx-restore
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      restartPolicy: Never
      {{- include "andyx.pod" . | trim | nindent 6 }}
      containers:
        - name: restore
          {{- include "andyx.container" . | trim | nindent 10 }}
          args:
            - backup
            - restore
            - --data-dir=/var/lib/andyx/data
            - --node-id=1
            {{- /* The command does not read the configuration file. */}}
            {{- range include "andyx.config" . | splitList "\n" }}
            {{- if hasPrefix "object-store" . }}
            {{- $option := splitn " = " 2 . }}
            - {{ printf "--%s=%s" $option._0 (trimAll "\"" $option._1) | quote }}
            {{- end }}
            {{- end }}
            {{- range .Values.restore }}
            - {{ quote . }}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ include "andyx.name" . }}-1}
        {{- include "andyx.volumes" . | trim | nindent 8 }}
{{- end }}
