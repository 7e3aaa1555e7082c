{{- /* The value is missing after helm upgrade --reuse-values. */}}
{{- $check := .Values.upgradeCheck | default dict }}
{{- if dig "cluster" true $check }}{{ include "andyx.checkCluster" . }}{{ end }}
{{- if dig "jobs" true $check }}
{{- /* A rollback renders no templates, so only a Job can look at the nodes. The last one is replaced first, and may be broken. */}}
{{- $jobs := dict "check" "pre-upgrade,pre-rollback" }}
{{- if and (gt (int .Values.replicas) 1) (not (include "andyx.isOffline" .)) }}{{ $_ := set $jobs "check-nodes" "pre-rollback" }}{{ end }}
{{- /* An installation may create its Secrets and other objects together with the nodes, which a hook would prevent. */}}
{{- $hasInputs := not (or .Values.extraVolumes .Values.extraEnv .Values.image.pullSecrets .Values.priorityClassName) }}
{{- range include "andyx.secrets" . | fromJson }}
  {{- if not (lookup "v1" "Secret" $.Release.Namespace .) }}{{ $hasInputs = false }}{{ end }}
{{- end }}
{{- if $hasInputs }}{{ $_ := set $jobs "check" (print "pre-install," $jobs.check) }}{{ end }}
{{- range $job, $hooks := $jobs }}
{{- with $ }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "andyx.name" . | trunc 48 | trimSuffix "-" }}-{{ $job }}
  labels:
    {{- include "andyx.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ dig "timeoutSeconds" 180 $check | int }}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      # The Services must not select this pod.
      labels:
        app.kubernetes.io/name: andyx-check
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- include "andyx.podLabels" . | indent 8 }}
      annotations:
        {{- include "andyx.podAnnotations" . | nindent 8 }}
    spec:
      # The pod does not use the ServiceAccount, which may not exist before the upgrade.
      restartPolicy: Never
      {{- include "andyx.pod" . | trim | nindent 6 }}
      affinity: {{ include "andyx.hostAffinity" . }}
      {{- $resources := "{requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: 500m, memory: 256Mi}}" }}
      containers:
        {{- if eq $job "check" }}
        - name: configuration
          {{- include "andyx.container" . | trim | nindent 10 }}
          resources: {{ $resources }}
          args:
            {{- include "andyx.arguments" . | nindent 12 }}
            - --print-config
          env:
            - {name: POD_NAME, value: {{ include "andyx.name" . }}-1}
            - {name: POD_INDEX, value: "1"}
            {{- include "andyx.extraEnv" . | indent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        {{- include "andyx.volumes" . | trim | nindent 8 }}
        {{- else }}
        {{- range untilStep 1 (int .Values.replicas) 1 }}
        - name: node-{{ . }}-must-be-ready
          {{- include "andyx.image" $ | trim | nindent 10 }}
          resources: {{ $resources }}
          args: [health, "{{ include "andyx.name" $ }}-{{ . }}.{{ include "andyx.nodeDomain" $ }}:8540"]
        {{- end }}
        {{- end }}
{{- end }}
{{- end }}
{{- end }}
