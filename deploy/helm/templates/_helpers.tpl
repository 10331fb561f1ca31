{{/*
Every template begins with this. "helm upgrade --reuse-values" brings no defaults for values that
the installed chart lacks, so they are repeated here.
*/}}
{{- define "kvorum.defaults" -}}
{{- $_ := mergeOverwrite .Values (mergeOverwrite (fromYaml `
minReadySeconds: 10
ports: {client: 2379, peer: 2380, metrics: 2381}
storage: {enabled: true}
tls: {certManager: {issuerRef: {}}}
auth: {rootPasswordSecretKey: password, jwtSecretKey: jwt.key, jwtSignMethod: RS256, jwtTtl: 10m}
autoCompaction: {mode: periodic}
commonLabels: {}
commonAnnotations: {}
resizeJob: {}
prometheusRule: {}
global: {}
`) .Values) -}}
{{- include "kvorum.fillValues" . -}}
{{- end -}}

{{- define "kvorum.name" -}}
{{- $word := .Values.nameOverride | default "kvorum" -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else if contains $word .Release.Name -}}
{{ .Release.Name }}
{{- else -}}
{{ .Release.Name }}-{{ $word }}
{{- end -}}
{{- end -}}

{{/* The StatefulSet's, which cannot change. All clusters of one parent chart share it. */}}
{{- define "kvorum.selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Selects the pods of this cluster alone. */}}
{{- define "kvorum.ownSelector" -}}
{{ include "kvorum.selector" . }}
{{- if contains "/charts/" .Template.BasePath }}
kvorum/cluster: {{ include "kvorum.name" . | quote }}
{{- end }}
{{- end -}}

{{- define "kvorum.labels" -}}
{{ include "kvorum.ownSelector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Takes root, and optionally a suffix of the name, labels and annotations. */}}
{{- define "kvorum.metadata" -}}
metadata:
  name: {{ print (include "kvorum.name" .root) (.suffix | default "") | quote }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- merge dict (.labels | default dict) (include "kvorum.labels" .root | fromYaml) .root.Values.commonLabels | toYaml | nindent 4 }}
  {{- with merge dict (.annotations | default dict) .root.Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{/*
What Kubernetes has of this cluster: the labels of its claims, which outlive a release, and its
size. Empty if there is nothing, or no access.
*/}}
{{- define "kvorum.installed" -}}
{{- $name := include "kvorum.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $claims := dig "spec" "volumeClaimTemplates" list $set -}}
{{- $found := dict -}}
{{- if $set -}}
{{- $found = dict "hasSet" true "hasStorage" (not (empty $claims)) "ready" (dig "status" "readyReplicas" 0 $set) -}}
{{- $claims = append $claims $set -}}
{{- else if .Values.storage.enabled -}}
{{- range until 7 -}}
{{- $claims = append $claims (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .)) -}}
{{- end -}}
{{- end -}}
{{- range $claims -}}
{{- $_ := merge $found (dig "metadata" "labels" dict .) -}}
{{- end -}}
{{- with get $found "kvorum/members" -}}
{{- $map := lookup "v1" "ConfigMap" $.Release.Namespace (printf "%s-size" $name) -}}
{{ merge $found (dict "size" (dig "data" "members" . $map)) | toJson }}
{{- end -}}
{{- end -}}

{{/* They give the cluster its id. That outlives the claims, too, so that it finds its backup. */}}
{{- define "kvorum.initialMembers" -}}
{{- $map := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-size" (include "kvorum.name" .)) -}}
{{ .Values.initialMembers | default (get (include "kvorum.installed" . | fromYaml) "kvorum/members") | default (dig "data" "initialMembers" .Values.members $map) }}
{{- end -}}

{{- define "kvorum.image" -}}
{{- $repository := required "set image.repository to where you have pushed kvorum's image" .Values.image.repository -}}
{{- with (include "kvorum.globals" . | fromJson).registry -}}
{{- $repository = printf "%s/%s" . (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" (trimPrefix (printf "%s/" .) ($repository | default "")) "") -}}
{{- end -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end -}}

{{/* What the pods of the members and of the hook have in common. */}}
{{- define "kvorum.podSettings" -}}
automountServiceAccountToken: false
# A Service named etcd would set ETCD_* variables, which the server reads as flags.
enableServiceLinks: false
{{- $secrets := list }}
{{- range concat .Values.image.pullSecrets (include "kvorum.globals" . | fromJson).pullSecrets }}
{{- $secrets = append $secrets (dict "name" .) }}
{{- end }}
{{- with $secrets }}
imagePullSecrets:
  {{- uniq . | toYaml | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Takes a list: the name, the path, the values, and the default period and threshold. */}}
{{- define "kvorum.probe" -}}
{{- $given := get (index . 2) (first .) | default dict -}}
{{- $usual := dict "httpGet" (dict "path" (index . 1) "port" "metrics") "timeoutSeconds" 15 "periodSeconds" (index . 3) "failureThreshold" (index . 4) -}}
{{- if dig "enabled" true $given -}}
{{ dict (first .) (merge (omit $given "enabled") $usual) | toYaml }}
{{- end -}}
{{- end -}}

{{- define "kvorum.clientSecret" -}}
{{ .Values.tls.secretName | default (ternary "" (printf "%s-tls" (include "kvorum.name" .)) (empty .Values.tls.certManager.issuerRef)) }}
{{- end -}}

{{/* A member's host name is its pod's name in front of this. */}}
{{- define "kvorum.domain" -}}
{{ include "kvorum.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "kvorum.clientScheme" -}}
{{ if include "kvorum.clientSecret" . }}https{{ else }}http{{ end }}
{{- end -}}

{{- define "kvorum.peerSecret" -}}
{{ .Values.tls.peerSecretName | default (include "kvorum.clientSecret" .) }}
{{- end -}}

{{- define "kvorum.restoreUrl" -}}
{{ if .Values.restore.enabled }}{{ .Values.restore.url | default .Values.backup.url }}{{ end }}
{{- end -}}
