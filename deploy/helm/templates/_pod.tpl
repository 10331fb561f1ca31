{{/* The pods of the members. Any change restarts them. */}}
{{- define "kvorum.pod" -}}
{{- $name := include "kvorum.name" . -}}
{{- $peerSecret := include "kvorum.peerSecret" . -}}
{{- $clientSecret := include "kvorum.clientSecret" . -}}
{{- $auth := .Values.auth -}}
{{- /* By the name of the volume: the Secret, the directory in /etc/kvorum, and the only key to show. */ -}}
{{- $secrets := dict
  "tls" (list $clientSecret "tls" "")
  "peer-tls" (list $peerSecret "peer-tls" "")
  "backup-key" (list .Values.backup.encryptionSecretName "backup" "")
  "root-password" (list $auth.rootPasswordSecretName "root-password" $auth.rootPasswordSecretKey)
  "jwt" (list $auth.jwtSecretName "jwt" $auth.jwtSecretKey)
-}}
{{- $needsTmp := true -}}
{{- range .Values.extraVolumeMounts -}}
{{- $needsTmp = and $needsTmp (ne (clean .mountPath) "/tmp") -}}
{{- end -}}
metadata:
  labels:
    {{- merge (include "kvorum.ownSelector" . | fromYaml) (.Values.podLabels | default dict) .Values.commonLabels | toYaml | nindent 4 }}
  {{- with merge dict (.Values.podAnnotations | default dict) .Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "kvorum.podSettings" . | nindent 2 }}
  containers:
    - name: kvorum
      {{- include "kvorum.image" . | nindent 6 }}
      command: [/usr/local/bin/etcd]
      args:
        {{- range concat (splitList "\n" (include "kvorum.flags" .)) (.Values.extraArgs | default list) }}
        - {{ . | quote }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: ETCD_CLUSTER_SIZE
          valueFrom:
            configMapKeyRef:
              name: {{ $name }}-size
              key: members
        {{- if $clientSecret }}
        # For etcdctl in "kubectl exec".
        - name: ETCDCTL_ENDPOINTS
          value: https://$(POD_NAME).{{ include "kvorum.domain" . }}:{{ .Values.ports.client }}
        - name: ETCDCTL_CACERT
          value: /etc/kvorum/tls/ca.crt
        - name: ETCDCTL_CERT
          value: /etc/kvorum/tls/tls.crt
        - name: ETCDCTL_KEY
          value: /etc/kvorum/tls/tls.key
        {{- else if ne (int .Values.ports.client) 2379 }}
        - name: ETCDCTL_ENDPOINTS
          value: http://127.0.0.1:{{ .Values.ports.client }}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.backup.credentialsSecretName }}
      envFrom:
        - secretRef:
            name: {{ . | quote }}
      {{- end }}
      ports:
        - name: client
          containerPort: {{ .Values.ports.client }}
        - name: peer
          containerPort: {{ .Values.ports.peer }}
        - name: metrics
          containerPort: {{ .Values.ports.metrics }}
      # /livez answers while a member waits for others, restores or loads, however long it takes.
      {{- include "kvorum.probe" (list "startupProbe" "/livez" .Values 2 150) | nindent 6 }}
      {{- include "kvorum.probe" (list "livenessProbe" "/livez" .Values 10 8) | nindent 6 }}
      # A learner is not ready, so evictions wait until a replacement has its vote. Nor is a member whose disk hangs.
      {{- include "kvorum.probe" (list "readinessProbe" "/readyz?include=disk" .Values 2 3) | nindent 6 }}
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        {{- toYaml .Values.securityContext | nindent 8 }}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - name: data
          mountPath: /var/lib/etcd
        {{- if $needsTmp }}
        - name: tmp
          mountPath: /tmp
        {{- end }}
        {{- range $volume, $secret := $secrets }}
        {{- if first $secret }}
        - name: {{ $volume }}
          mountPath: /etc/kvorum/{{ index $secret 1 }}
          readOnly: true
        {{- end }}
        {{- end }}
        {{- if .Values.backup.claimName }}
        - name: backup
          mountPath: /backup
        {{- end }}
        {{- if .Values.restore.claimName }}
        - name: restore
          mountPath: /restore
          readOnly: true
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    {{- if not .Values.storage.enabled }}
    - name: data
      emptyDir: {}
    {{- end }}
    {{- if $needsTmp }}
    - name: tmp
      emptyDir: {}
    {{- end }}
    {{- range $volume, $secret := $secrets }}
    {{- if first $secret }}
    - name: {{ $volume }}
      secret:
        secretName: {{ first $secret | quote }}
        # 0440: for the group of fsGroup.
        defaultMode: 288
        {{- if eq $volume "root-password" }}
        # Only the bootstrap of a cluster needs it.
        optional: true
        {{- end }}
        {{- with last $secret }}
        items:
          - key: {{ . | quote }}
            path: {{ . | quote }}
        {{- end }}
    {{- end }}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- with .Values.restore.claimName }}
    - name: restore
      persistentVolumeClaim:
        claimName: {{ . | quote }}
    {{- end }}
    {{- with .Values.backup.claimName }}
    - name: backup
      persistentVolumeClaim:
        claimName: {{ . | quote }}
    {{- end }}
  affinity:
    {{- if eq .Values.antiAffinity "required" }}
    {{- $affinity := deepCopy (.Values.affinity | default dict) }}
    {{- $rules := get $affinity "podAntiAffinity" | default dict }}
    {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
    {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "kvorum.ownSelector" . | fromYaml)) }}
    {{- $_ := set $rules $required (append (get $rules $required | default list) $apart) }}
    {{- set $affinity "podAntiAffinity" $rules | toYaml | nindent 4 }}
    {{- else if .Values.affinity }}
    {{- toYaml .Values.affinity | nindent 4 }}
    {{- else }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- include "kvorum.ownSelector" . | nindent 16 }}
    {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  {{- $members := dict "labelSelector" (dict "matchLabels" (include "kvorum.ownSelector" $ | fromYaml)) }}
  topologySpreadConstraints:
    {{- range . }}
    - {{ ternary . (merge (deepCopy .) $members) (hasKey . "labelSelector") | toJson }}
    {{- end }}
  {{- end }}
{{- end -}}

{{/* A checksum of that. The letter keeps "--set" from reading it as a number. */}}
{{- define "kvorum.podChecksum" -}}
p{{ include "kvorum.pod" . | fromYaml | toJson | sha256sum | trunc 12 }}
{{- end -}}

{{/* The checksum allows one update, so it does no harm when --reuse-values keeps it. */}}
{{- define "kvorum.guardsQuorum" -}}
{{ if not (has (toString .Values.allowQuorumLoss) (list "true" (include "kvorum.podChecksum" .))) }}true{{ end }}
{{- end -}}

{{/* What "--set" needs for this update. A dependency has its values below its name or alias. */}}
{{- define "kvorum.allowingValue" -}}
{{- range rest (splitList "/charts/" (dir .Template.BasePath)) }}{{ . }}.{{ end -}}
allowQuorumLoss={{ include "kvorum.podChecksum" . }}
{{- end -}}

{{/*
Why restarting the first .size pods of .name would lose the quorum; empty if it would not. .ready says of each
present pod whether it is ready. The rule is that of src/server/membership/rolling-restart.ts.
*/}}
{{- define "kvorum.restartProblem" -}}
{{- $notReady := list -}}
{{- /* The ready pod that restarts first, and those below it that are not ready. */ -}}
{{- $first := "" -}}
{{- $away := list -}}
{{- range $number, $isReady := .ready -}}
{{- $podName := printf "%s-%d" $.name $number -}}
{{- if not $isReady -}}
{{- $notReady = append $notReady $podName -}}
{{- else if lt $number $.size -}}
{{- $first = $podName -}}
{{- $away = $notReady -}}
{{- end -}}
{{- end -}}
{{- $hasQuorum := gt (sub (len .ready) (len $notReady)) (div (len .ready) 2) -}}
{{- if and $away $hasQuorum (le (sub .size (add1 (len $away))) (div .size 2)) -}}
{{ $first }} would restart while {{ join " and " $away }} {{ ternary "is" "are" (eq (len $away) 1) }} not ready
{{- end -}}
{{- end -}}

{{/*
Refuses an update that would lose the quorum.
The hook does the same for a rollback and for Argo CD, which look nothing up.
*/}}
{{- define "kvorum.checkRestart" -}}
{{- $name := include "kvorum.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $checksum := include "kvorum.podChecksum" . -}}
{{- if and $set (include "kvorum.guardsQuorum" .) (ne $checksum (dig "metadata" "annotations" "kvorum/pods" "" $set)) -}}
{{- $ready := list -}}
{{- range $number := until (int $set.spec.replicas) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $number) -}}
{{- $isReady := false -}}
{{- range dig "status" "conditions" list $pod -}}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) -}}
{{- end -}}
{{- $ready = append $ready $isReady -}}
{{- end -}}
{{- with include "kvorum.restartProblem" (dict "name" $name "size" (int .Values.members) "ready" $ready) -}}
{{- fail (printf "this update would lose the quorum: %s. Wait until the pods are ready. To go on anyway, upgrade with `--set %s`" . (include "kvorum.allowingValue" $)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
