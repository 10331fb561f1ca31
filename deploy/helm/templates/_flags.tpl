{{/* The flags that follow from the values, one on each line. None depends on the present size. */}}
{{- define "kvorum.flags" -}}
{{- $name := include "kvorum.name" . -}}
{{- $domain := include "kvorum.domain" . -}}
{{- $client := include "kvorum.clientScheme" . -}}
{{- $peer := ternary "http" "https" (empty (include "kvorum.peerSecret" .)) -}}
{{- $initial := include "kvorum.initialMembers" . | int -}}
{{- $members := list -}}
{{- range until $initial -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:%v" $name . $peer $name . $domain $.Values.ports.peer) -}}
{{- end -}}
--name=$(POD_NAME)
{{- /* The volume's root belongs to root, and may hold lost+found. */}}
--data-dir=/var/lib/etcd/data
--listen-client-urls={{ $client }}://0.0.0.0:{{ .Values.ports.client }}
--listen-peer-urls={{ $peer }}://0.0.0.0:{{ .Values.ports.peer }}
--listen-metrics-urls=http://0.0.0.0:{{ .Values.ports.metrics }}
--advertise-client-urls={{ $client }}://$(POD_NAME).{{ $domain }}:{{ .Values.ports.client }}
--initial-advertise-peer-urls={{ $peer }}://$(POD_NAME).{{ $domain }}:{{ .Values.ports.peer }}
--initial-cluster={{ join "," $members }}
--initial-cluster-state=new
--initial-cluster-token={{ $name }}
{{- if gt $initial 1 }}
--auto-replace
{{- end }}
{{- if include "kvorum.clientSecret" . }}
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
{{- /* Clients may have certificates of the same CA. Only the members' has this name. */}}
--peer-cert-allowed-hostname={{ $name }}-0.{{ $domain }}
{{- /* DNS knows the address of a new pod too late to check it against the certificate. */}}
--peer-skip-client-san-verification
{{- end }}
{{- with .Values.auth }}
{{- if .rootPasswordSecretName }}
--initial-root-password-file=/etc/kvorum/root-password/{{ .rootPasswordSecretKey }}
{{- end }}
{{- if .jwtSecretName }}
--auth-token=jwt,priv-key=/etc/kvorum/jwt/{{ .jwtSecretKey }},sign-method={{ .jwtSignMethod }},ttl={{ .jwtTtl }}
{{- end }}
{{- end }}
{{- with .Values.autoCompaction.retention }}
--auto-compaction-mode={{ $.Values.autoCompaction.mode }}
--auto-compaction-retention={{ ternary . (int64 .) (kindIs "string" .) }}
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
