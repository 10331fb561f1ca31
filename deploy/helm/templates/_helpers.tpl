{{- define "kvorum.name" -}}
{{- if .Values.fullnameOverride -}}
{{ .Values.fullnameOverride }}
{{- else if contains "kvorum" .Release.Name -}}
{{ .Release.Name }}
{{- else -}}
{{ .Release.Name }}-kvorum
{{- end -}}
{{- end -}}

{{- define "kvorum.selector" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "kvorum.labels" -}}
{{ include "kvorum.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* A member's host name is its pod's name in front of this. */}}
{{- define "kvorum.domain" -}}
{{ include "kvorum.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "kvorum.clientScheme" -}}
{{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end -}}

{{- define "kvorum.peerSecret" -}}
{{ .Values.tls.peerSecretName | default .Values.tls.secretName }}
{{- end -}}

{{- define "kvorum.restoreUrl" -}}
{{ if .Values.restore.enabled }}{{ .Values.restore.url | default .Values.backup.url }}{{ end }}
{{- end -}}

{{/* The flags that follow from the values, one on each line. */}}
{{- define "kvorum.flags" -}}
{{- $name := include "kvorum.name" . -}}
{{- $domain := include "kvorum.domain" . -}}
{{- $client := include "kvorum.clientScheme" . -}}
{{- $peer := ternary "http" "https" (empty (include "kvorum.peerSecret" .)) -}}
{{- $members := list -}}
{{- range until (int .Values.members) -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . $peer $name . $domain) -}}
{{- end -}}
--name=$(POD_NAME)
{{- /* The volume's root belongs to root, and may hold lost+found. */}}
--data-dir=/var/lib/etcd/data
--listen-client-urls={{ $client }}://0.0.0.0:2379
--listen-peer-urls={{ $peer }}://0.0.0.0:2380
--listen-metrics-urls=http://0.0.0.0:2381
--advertise-client-urls={{ $client }}://$(POD_NAME).{{ $domain }}:2379
--initial-advertise-peer-urls={{ $peer }}://$(POD_NAME).{{ $domain }}:2380
--initial-cluster={{ join "," $members }}
--initial-cluster-state=new
--initial-cluster-token={{ $name }}
{{- if gt (int .Values.members) 1 }}
--auto-replace
{{- end }}
{{- if .Values.tls.secretName }}
--cert-file=/etc/kvorum/tls/tls.crt
--key-file=/etc/kvorum/tls/tls.key
{{- if .Values.tls.clientCertAuth }}
--trusted-ca-file=/etc/kvorum/tls/ca.crt
--client-cert-auth
{{- end }}
{{- end }}
{{- if eq $peer "https" }}
--peer-cert-file=/etc/kvorum/peer-tls/tls.crt
--peer-key-file=/etc/kvorum/peer-tls/tls.key
--peer-trusted-ca-file=/etc/kvorum/peer-tls/ca.crt
--peer-client-cert-auth
{{- /* Clients may have certificates of the same authority. Only the members' has this name. */}}
--peer-cert-allowed-hostname={{ $name }}-0.{{ $domain }}
{{- /* DNS knows the address of a new pod too late to check it against the certificate. */}}
--peer-skip-client-san-verification
{{- end }}
{{- with .Values.backup }}
{{- if .url }}
--backup-url={{ .url }}
--backup-base-interval={{ .baseInterval }}
--backup-retention={{ .retention }}
{{- end }}
{{- if .encryptionSecretName }}
--backup-encryption-key-file=/etc/kvorum/backup/backup.key
{{- end }}
{{- end }}
{{- if .Values.restore.enabled }}
--initial-restore-url={{ include "kvorum.restoreUrl" . }}
{{- if .Values.restore.optional }}
--initial-restore-optional
{{- end }}
{{- with .Values.restore.at }}
--initial-restore-at={{ . }}
{{- end }}
{{- with .Values.restore.cluster }}
--initial-restore-cluster={{ . }}
{{- end }}
{{- end }}
{{- end -}}
