{{/* What values.schema.json cannot say, or not clearly. */}}
{{- define "kvorum.check" -}}
{{- $name := include "kvorum.name" . -}}
{{- /* Kubernetes adds a hash of 11 characters to it in a label, which has at most 63. */ -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) -}}
{{- fail (printf "the name %q must begin with a letter, and have at most 52 letters, digits and dashes: set fullnameOverride" $name) -}}
{{- end -}}
{{- /* The charts of a release share nothing but .Release. */ -}}
{{- $owner := printf "kvorum/%s" $name -}}
{{- if ne (get .Release $owner | default .Template.BasePath) .Template.BasePath -}}
{{- fail (printf "two clusters of this release have the name %s: set nameOverride for the new one" $name) -}}
{{- end -}}
{{- $_ := set .Release $owner .Template.BasePath -}}
{{- if lt (values .Values.ports | toStrings | uniq | len) 3 -}}
{{- fail "ports: client, peer and metrics must differ" -}}
{{- end -}}
{{- if contains "://" .Values.image.repository -}}
{{- fail "write image.repository without a scheme: registry.example.com/kvorum" -}}
{{- end -}}
{{- if regexMatch "[:@][^/]*$" .Values.image.repository -}}
{{- fail "image.repository ends with a tag or digest: set image.tag to that instead" -}}
{{- end -}}
{{- include "kvorum.checkBackup" . -}}
{{- include "kvorum.checkEffects" . -}}
{{- include "kvorum.checkExtras" . -}}
{{- include "kvorum.checkInstalled" . -}}
{{- include "kvorum.checkFirstPassword" . -}}
{{- include "kvorum.checkRestart" . -}}
{{- end -}}

{{- define "kvorum.checkBackup" -}}
{{- $backup := .Values.backup -}}
{{- $restore := .Values.restore -}}
{{- $restoreUrl := include "kvorum.restoreUrl" . -}}
{{- if and $restore.enabled (not $restoreUrl) -}}
{{- fail "restore.enabled needs restore.url or backup.url" -}}
{{- end -}}
{{- if and (not $restore.enabled) (or $restore.url $restore.at $restore.cluster $restore.optional $restore.claimName) -}}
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
{{- if and $restore.claimName (eq $restore.claimName $backup.claimName) -}}
{{- fail "restore.claimName is the claim of backup: leave it out, and use file:///backup/ in restore.url" -}}
{{- end -}}
{{- if regexMatch (printf "^data-%s-[0-6]$" (include "kvorum.name" .)) ($restore.claimName | default "") -}}
{{- fail "restore.claimName would also be a member's own claim: give this cluster another name" -}}
{{- end -}}
{{- $mounts := ternary list (list "/backup") (empty $backup.claimName) -}}
{{- range .Values.extraVolumeMounts -}}
{{- $mounts = append $mounts (clean .mountPath) -}}
{{- end -}}
{{- include "kvorum.checkMounted" (list $backup.url $mounts) -}}
{{- include "kvorum.checkMounted" (list $restoreUrl (ternary $mounts (list "/restore") (empty $restore.claimName))) -}}
{{- if and $restore.claimName (not (hasPrefix "file:" $restoreUrl)) -}}
{{- fail "restore.claimName has no effect without a restore.url like file:///restore/etcd.db" -}}
{{- end -}}
{{- end -}}

{{/* Takes a list: a URL, and the directories in which it may be. */}}
{{- define "kvorum.checkMounted" -}}
{{- $path := print (first . | trimPrefix "file://" | clean) "/" -}}
{{- $isMounted := not (hasPrefix "file:" (first .)) -}}
{{- range last . -}}
{{- $isMounted = or $isMounted (hasPrefix (print . "/") $path) -}}
{{- end -}}
{{- if not $isMounted -}}
{{- fail (printf "%s is on no volume: backup.claimName is at file:///backup, and restore.claimName at file:///restore" (first .)) -}}
{{- end -}}
{{- end -}}

{{/* Other values without an effect only get a warning, in NOTES.txt. */}}
{{- define "kvorum.checkEffects" -}}
{{- with .Values.auth -}}
{{- if and (not .rootPasswordSecretName) (ne .rootPasswordSecretKey "password") -}}
{{- fail "auth.rootPasswordSecretKey has no effect without auth.rootPasswordSecretName" -}}
{{- end -}}
{{- if and (not .jwtSecretName) (or (ne .jwtSecretKey "jwt.key") (ne .jwtSignMethod "RS256") (ne .jwtTtl "10m")) -}}
{{- fail "the values for JWT have no effect without auth.jwtSecretName" -}}
{{- end -}}
{{- end -}}
{{- with .Values.restore -}}
{{- if and .claimName (hasSuffix ".db" .url) (or .at .cluster) -}}
{{- fail "restore.at and restore.cluster have no effect on a snapshot file" -}}
{{- end -}}
{{- end -}}
{{- with .Values.autoCompaction -}}
{{- if and (eq .mode "revision") (eq (int64 .retention) 0) -}}
{{- fail "autoCompaction.mode=revision needs a number as autoCompaction.retention" -}}
{{- end -}}
{{- end -}}
{{- with .Values.tls.certManager -}}
{{- if and (or .dnsNames .issuerRef) (not .issuerRef.name) -}}
{{- fail "tls.certManager has no effect without issuerRef.name" -}}
{{- end -}}
{{- end -}}
{{- with .Values.storage -}}
{{- if and (not .enabled) (or .className (ne .size "8Gi")) -}}
{{- fail "storage.size and storage.className have no effect with storage.enabled=false" -}}
{{- end -}}
{{- end -}}
{{- range $name := list "startupProbe" "livenessProbe" "readinessProbe" -}}
{{- $probe := get $.Values $name | default dict -}}
{{- if and (not (dig "enabled" true $probe)) (gt (len $probe) 1) -}}
{{- fail (printf "the values of %s have no effect with enabled=false" $name) -}}
{{- end -}}
{{- if and (ne $name "readinessProbe") (gt (int $probe.successThreshold) 1) -}}
{{- fail (printf "%s.successThreshold must be 1" $name) -}}
{{- end -}}
{{- end -}}
{{- if and (gt (int .Values.members) 1) (not (dig "enabled" true (.Values.readinessProbe | default dict))) -}}
{{- fail "several members need the readinessProbe: without it, an update can cost the quorum" -}}
{{- end -}}
{{- $mounted := list -}}
{{- range .Values.extraVolumeMounts -}}
{{- $mounted = append $mounted .name -}}
{{- if regexMatch "^/var/lib/etcd(/|$)" (clean .mountPath) -}}
{{- fail "extraVolumeMounts: /var/lib/etcd is the member's own volume" -}}
{{- end -}}
{{- end -}}
{{- range .Values.extraVolumes -}}
{{- if eq .name "data" -}}
{{- fail "extraVolumes: the chart uses the name data itself" -}}
{{- else if not (has .name $mounted) -}}
{{- fail (printf "extraVolumes: %s has no effect without an entry in extraVolumeMounts" .name) -}}
{{- end -}}
{{- end -}}
{{- range $label, $_ := .Values.commonLabels -}}
{{- if or (hasKey (include "kvorum.labels" $ | fromYaml) $label) (hasPrefix "kvorum/" $label) -}}
{{- fail (printf "commonLabels: the chart sets %s itself" $label) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "kvorum.checkExtras" -}}
{{- $own := list "--cluster-size" -}}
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
{{- if and (eq $flag "--force-new-cluster") (gt (int $.Values.members) 1) -}}
{{- fail (printf "%s: %s would make each pod a cluster of its own: see \"Lost volumes\" in the chart's README" $source $flag) -}}
{{- end -}}
{{- end -}}
{{- range $label, $_ := include "kvorum.selector" . | fromYaml -}}
{{- if hasKey ($.Values.podLabels | default dict) $label -}}
{{- fail (printf "podLabels: the chart sets %s itself" $label) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
The first members and their peer URLs are part of the data. Without access to the cluster, nothing
is found here; then the API server refuses a change, because a claim template is immutable.
*/}}
{{- define "kvorum.checkInstalled" -}}
{{- $wanted := include "kvorum.dataLabels" . | fromYaml -}}
{{- $members := toString .Values.members -}}
{{- with include "kvorum.installed" . | fromYaml -}}
{{- $anew := "restore a backup into a new release, or delete this one and its volume claims" -}}
{{- if ne (get . "kvorum/members") (get $wanted "kvorum/members") -}}
{{- fail (printf "initialMembers must be %s, as at the installation" (get . "kvorum/members")) -}}
{{- end -}}
{{- if and (ne .size $members) (not .hasSet) -}}
{{- fail (printf "members cannot be changed from %s to %s yet: run this chart with members=%s first" .size $members .size) -}}
{{- end -}}
{{- if ne (get . "kvorum/peer-tls" | default "false") (get $wanted "kvorum/peer-tls") -}}
{{- fail (print "TLS between members cannot be turned on or off: " $anew) -}}
{{- end -}}
{{- if ne (get . "kvorum/peer-port") (get $wanted "kvorum/peer-port") -}}
{{- fail (print "ports.peer cannot be changed: " $anew) -}}
{{- end -}}
{{- if and .hasSet (ne .hasStorage $.Values.storage.enabled) -}}
{{- fail (print "storage.enabled cannot be changed: " $anew) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A ready pod has data, and the flag changes nothing there. Only the operator knows whether that data has users. */}}
{{- define "kvorum.checkFirstPassword" -}}
{{- $name := include "kvorum.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $isAdded := and .Values.auth.rootPasswordSecretName (not (contains "--initial-root-password-file" (toJson $set))) -}}
{{- if and $isAdded (dig "status" "readyReplicas" 0 $set) (ne (dig "metadata" "annotations" "kvorum/authentication" "" $set) "enabled") -}}
{{- fail (printf "auth.rootPasswordSecretName enables authentication only in a new cluster, and this one has data. Run `etcdctl user add root` and `etcdctl auth enable`. Then leave the value out, or confirm with `kubectl -n %s annotate statefulset %s kvorum/authentication=enabled`" .Release.Namespace $name) -}}
{{- end -}}
{{- end -}}

{{- define "kvorum.dataLabels" -}}
kvorum/members: {{ include "kvorum.initialMembers" . | quote }}
kvorum/peer-tls: {{ not (empty (include "kvorum.peerSecret" .)) | quote }}
{{- if ne (int .Values.ports.peer) 2380 }}
kvorum/peer-port: {{ .Values.ports.peer | quote }}
{{- end }}
{{- end -}}
