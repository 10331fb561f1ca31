{{/* What values.schema.json cannot say, or not clearly. */}}
{{- define "kvorum.check" -}}
{{- $name := include "kvorum.name" . -}}
{{- /* Kubernetes adds a hash of 11 characters to it in a label, which has at most 63. */ -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) -}}
{{- fail (printf "the name %q must begin with a letter, and have at most 52 letters, digits and dashes: set fullnameOverride" $name) -}}
{{- end -}}
{{- if contains "://" .Values.image.repository -}}
{{- fail "write image.repository without a scheme: registry.example.com/kvorum" -}}
{{- end -}}
{{- if regexMatch "[:@][^/]*$" .Values.image.repository -}}
{{- fail "image.repository ends with a tag or digest: set image.tag to that instead" -}}
{{- end -}}
{{- include "kvorum.checkBackup" . -}}
{{- include "kvorum.checkExtras" . -}}
{{- include "kvorum.checkInstalled" . -}}
{{- end -}}

{{- define "kvorum.checkBackup" -}}
{{- $backup := .Values.backup -}}
{{- $restore := .Values.restore -}}
{{- $restoreUrl := include "kvorum.restoreUrl" . -}}
{{- if and $restore.enabled (not $restoreUrl) -}}
{{- fail "restore.enabled needs restore.url or backup.url" -}}
{{- end -}}
{{- if and (not $restore.enabled) (or $restore.url $restore.at $restore.cluster $restore.optional) -}}
{{- fail "the values of restore have no effect without restore.enabled=true" -}}
{{- end -}}
{{- if and (not $backup.url) (not $restoreUrl) (or $backup.claimName $backup.credentialsSecretName $backup.encryptionSecretName) -}}
{{- fail "nothing is backed up without backup.url" -}}
{{- end -}}
{{- with $restore.at -}}
{{- $day := substr 0 10 . -}}
{{- if ne $day (toDate "2006-01-02" $day | date "2006-01-02") -}}
{{- fail (printf "restore.at: there is no such day as %s" $day) -}}
{{- end -}}
{{- end -}}
{{- range list $backup.url $restoreUrl -}}
{{- if and (hasPrefix "file:" .) (not (and $backup.claimName (regexMatch "^/backup(/|$)" (trimPrefix "file://" . | clean)))) -}}
{{- fail (printf "%s is on no volume: set backup.claimName, and use file:///backup or a folder in it" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "kvorum.checkExtras" -}}
{{- $own := list -}}
{{- range splitList "\n" (include "kvorum.flags" .) -}}
{{- $own = append $own (first (splitList "=" .)) -}}
{{- end -}}
{{- /* For each flag, the value that sets it. The server refuses a flag beside its variable. */ -}}
{{- $extra := dict -}}
{{- range .Values.extraArgs -}}
{{- $flag := regexFind "^[^=\\s]+" . -}}
{{- if ne $flag (first (splitList "=" .)) -}}
{{- fail (printf "extraArgs: write %s=value, without a space" $flag) -}}
{{- end -}}
{{- $_ := set $extra $flag "extraArgs" -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "POD_NAME" -}}
{{- fail "extraEnv: the chart sets POD_NAME itself" -}}
{{- end -}}
{{- if hasPrefix "ETCD_" .name -}}
{{- $flag := trimPrefix "ETCD_" .name | lower | replace "_" "-" | printf "--%s" -}}
{{- if eq (get $extra $flag) "extraArgs" -}}
{{- fail (printf "extraEnv %s: %s is also in extraArgs" .name $flag) -}}
{{- end -}}
{{- $_ := set $extra $flag (printf "extraEnv %s" .name) -}}
{{- end -}}
{{- end -}}
{{- range $flag, $source := $extra -}}
{{- if has $flag $own -}}
{{- fail (printf "%s: the chart sets %s itself" $source $flag) -}}
{{- end -}}
{{- if has $flag (list "--config-file" "--wal-dir") -}}
{{- fail (printf "%s: %s does not work with this chart" $source $flag) -}}
{{- end -}}
{{- end -}}
{{- range $label, $_ := include "kvorum.selector" . | fromYaml -}}
{{- if hasKey ($.Values.podLabels | default dict) $label -}}
{{- fail (printf "podLabels: the chart sets %s itself" $label) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
The members and their peer URLs are part of the data. The claims carry them as labels, and outlive
a release. Without access to the cluster, lookup finds nothing; then the API server refuses the
change, because a StatefulSet's claim template is immutable.
*/}}
{{- define "kvorum.checkInstalled" -}}
{{- $name := include "kvorum.name" . -}}
{{- $wanted := include "kvorum.dataLabels" . | fromYaml -}}
{{- $claims := dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- range until 3 -}}
{{- $claims = append $claims (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .)) -}}
{{- end -}}
{{- range $claims -}}
{{- $members := dig "metadata" "labels" "kvorum/members" "" . -}}
{{- if and $members (ne $members (get $wanted "kvorum/members")) -}}
{{- fail (printf "members cannot be changed from %s to %v: restore a backup into a new release, or delete this one and its volume claims" $members $.Values.members) -}}
{{- end -}}
{{- $tls := dig "metadata" "labels" "kvorum/peer-tls" "" . -}}
{{- if and $tls (ne $tls (get $wanted "kvorum/peer-tls")) -}}
{{- fail "TLS between members cannot be turned on or off: restore a backup into a new release, or delete this one and its volume claims" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "kvorum.dataLabels" -}}
kvorum/members: {{ .Values.members | quote }}
kvorum/peer-tls: {{ not (empty (include "kvorum.peerSecret" .)) | quote }}
{{- end -}}
