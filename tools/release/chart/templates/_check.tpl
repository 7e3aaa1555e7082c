{{/*
The part of the upgrade check that compares the values with the running pods. It needs no credentials for Andy X,
because a pod is ready only while its node is in sync. Without a connection to Kubernetes, it finds no pods.
Each template that ends in Risk returns the reason to refuse the upgrade and the next step, or nothing.
*/}}

{{/* Returns whether the pod with each node id is ready, and its checksum and configuration, as JSON. */}}
{{- define "andyx.runningNodes" -}}
{{- $name := include "andyx.name" . -}}
{{- $nodes := dict -}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items -}}
  {{- $id := dig "labels" "apps.kubernetes.io/pod-index" "" .metadata -}}
  {{- if eq .metadata.name (printf "%s-%s" $name $id) -}}
    {{- $ready := false -}}
    {{- range (.status).conditions -}}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = true }}{{ end -}}
    {{- end -}}
    {{- $annotations := .metadata.annotations | default dict -}}
    {{- /* The charts before 0.7.0 kept the configuration in a ConfigMap. */ -}}
    {{- $config := get $annotations "andyx/server.toml" -}}
    {{- if not $config -}}
      {{- $config = lookup "v1" "ConfigMap" $.Release.Namespace $name | dig "data" "server.toml" "" -}}
    {{- end -}}
    {{- $ready = and $ready (not .metadata.deletionTimestamp) -}}
    {{- $_ := set $nodes $id (dict "ready" $ready "checksum" (get $annotations "andyx/checksum") "config" $config) -}}
  {{- end -}}
{{- end -}}
{{- toJson $nodes -}}
{{- end -}}

{{/* A node that has been removed from the cluster is never ready. */}}
{{- define "andyx.scaleDownRisk" -}}
{{- $serving := list -}}
{{- range $id, $node := .nodes -}}
  {{- if and $node.ready (gt (atoi $id) $.replicas) }}{{ $serving = append $serving $id }}{{ end -}}
{{- end -}}
{{- with $serving -}}
replicas is {{ $.replicas }}, but these nodes are still members of the cluster: {{ join ", " . }}. Their partitions could go offline.
Keep the previous value of replicas, or first run these commands for each of them:
  {{ $.admin }} cluster drain NODE --wait
  {{ $.admin }} cluster remove NODE --yes
{{- end -}}
{{- end -}}

{{/*
The StatefulSet replaces the pods from the highest id down, and does not wait for those with lower ids. An upgrade that
replaces the broken pods first is therefore safe, and so is one that replaces no pod.
*/}}
{{- define "andyx.rolloutRisk" -}}
{{- $down := 0 -}}
{{- range untilStep 1 (add1 .replicas | int) 1 -}}
  {{- $node := get $.nodes (toString .) | default dict -}}
  {{- if not $node.ready -}}
    {{- $down = $down | default . -}}
  {{- else if and $down (ne $node.checksum $.checksum) -}}
the pod {{ $.name }}-{{ $down }} is not ready, and the upgrade would stop {{ $.name }}-{{ . }} as well.
Repeat the upgrade when that pod is ready. To see why it is not, run:
  kubectl describe pod --namespace {{ $.namespace }} {{ $.name }}-{{ $down }}
  kubectl exec --namespace {{ $.namespace }} {{ $.name }}-{{ . }} -- {{ $.cli }} problems
    {{- break -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns how far a configuration has come in each series of stages. Only nodes in adjacent stages can connect. */}}
{{- define "andyx.stages" -}}
{{- $stages := dict "TLS" 0 "authentication" 0 -}}
{{- $series := dict "TLS" (list `tls-cert = "[^"]` `tls-nodes = "?true` `require-tls = "?true`) -}}
{{- $_ := set $series "authentication" (list `(cluster-secret-file|node-names) = \[?"[^"]` `require-auth = "?true`) -}}
{{- range $kind, $options := $series -}}
  {{- range $index, $option := $options -}}
    {{- if regexMatch (print "(?m)^" $option) $ }}{{ $_ := set $stages $kind (add1 $index) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- toJson $stages -}}
{{- end -}}

{{- define "andyx.stageRisk" -}}
{{- $skipped := dict -}}
{{- $wanted := include "andyx.stages" .config | fromJson -}}
{{- range .nodes -}}
  {{- if and .ready .config (gt $.replicas 1) -}}
    {{- range $kind, $stage := include "andyx.stages" .config | fromJson -}}
      {{- $step := sub (get $wanted $kind) $stage -}}
      {{- if gt (mul $step $step) 1 }}{{ $_ := set $skipped $kind true }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- with $skipped -}}
the restarted nodes could not connect to the others, because the upgrade skips a stage of {{ keys . | sortAlpha | join " and " }}.
Upgrade in these stages, or in the reverse order to turn it off, and let each rollout finish:
  1. Set tls.secretName, auth.clusterSecretName and options.require-tls=false. Then give the clients the CA and credentials.
  2. Add options.tls-nodes=true.
  3. Remove both options, and set auth.required=true.
{{- end -}}
{{- end -}}

{{- define "andyx.offlineRisk" -}}
{{- range .nodes -}}
  {{- if .ready -}}
the values restore and offline.args stop all nodes, but the cluster is running. Remove them unless you intend that.
    {{- break -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The server opens its TLS files only when it starts, so the Job of the check cannot notice that one is missing. */}}
{{- define "andyx.secretRisk" -}}
{{- range $path, $name := .secrets -}}
  {{- $secret := lookup "v1" "Secret" $.namespace $name -}}
  {{- $missing := list -}}
  {{- range regexFindAll (printf `"/etc/andyx/%s/[^"]+` (regexQuoteMeta $path)) $.config -1 -}}
    {{- if not (hasKey ($secret.data | default dict) (base .)) }}{{ $missing = append $missing (base .) }}{{ end -}}
  {{- end -}}
  {{- if and (not $secret) $.nodes -}}
the Secret {{ $name }} does not exist. Create it first.
    {{- break -}}
  {{- else if and $secret $missing -}}
the Secret {{ $name }} lacks {{ uniq $missing | join " and " }}. Add that first.
    {{- break -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes would reject the StatefulSet, but only after Helm has changed other objects. */}}
{{- define "andyx.volumeRisk" -}}
{{- range ((lookup "apps/v1" "StatefulSet" .namespace .name).spec).volumeClaimTemplates -}}
  {{- $size := .spec.resources.requests.storage -}}
  {{- if ne (include "andyx.bytes" $size) (include "andyx.bytes" $.size) -}}
persistence.size is {{ $.size }}, but the StatefulSet has {{ $size }}, and Kubernetes cannot change that.
To grow the volumes without a restart, run the first command for each node, then the second, and repeat the upgrade:
  kubectl patch pvc --namespace {{ $.namespace }} data-{{ $.name }}-NODE --patch '{"spec": {"resources": {"requests": {"storage": "{{ $.size }}"}}}}'
  kubectl delete statefulset --namespace {{ $.namespace }} {{ $.name }} --cascade=orphan
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "andyx.checkCluster" -}}
{{- $facts := dict "name" (include "andyx.name" .) "namespace" .Release.Namespace "replicas" (int .Values.replicas) -}}
{{- $_ := set $facts "cli" "andyx-cli --server /var/lib/andyx/data/admin.sock" -}}
{{- $_ := set $facts "admin" (printf "kubectl exec --namespace %s %s-1 -- %s" $facts.namespace $facts.name $facts.cli) -}}
{{- $_ := set $facts "checksum" (include "andyx.nodeChecksum" .) -}}
{{- $_ := set $facts "config" (include "andyx.config" .) -}}
{{- $_ := set $facts "secrets" (include "andyx.secrets" . | fromJson) -}}
{{- $_ := set $facts "size" .Values.persistence.size -}}
{{- $_ := set $facts "nodes" (include "andyx.runningNodes" . | fromJson) -}}
{{- $isOffline := include "andyx.isOffline" . -}}
{{- with include "andyx.volumeRisk" $facts }}{{ fail (print "\n\nThe upgrade was refused: " .) }}{{ end -}}
{{- $risk := include "andyx.secretRisk" $facts | default (include (empty $isOffline | ternary "andyx.stageRisk" "andyx.offlineRisk") $facts) -}}
{{- if not (or $risk $isOffline) -}}
  {{- /* Readiness follows a change, such as the removal of a node, within about five seconds. */ -}}
  {{- $deadline := now | dateModify "8s" -}}
  {{- range until 5000 -}}
    {{- $risk = include "andyx.scaleDownRisk" $facts | default (include "andyx.rolloutRisk" $facts) -}}
    {{- if or (not $risk) (now.After $deadline) }}{{ break }}{{ end -}}
    {{- $_ := set $facts "nodes" (include "andyx.runningNodes" $ | fromJson) -}}
  {{- end -}}
{{- end -}}
{{- with $risk -}}
  {{- fail (print "\n\nThe upgrade was refused: " . "\nTo proceed anyway, add --set upgradeCheck.cluster=false.") -}}
{{- end -}}
{{- end -}}
