{{- include "kvorum.defaults" . -}}
{{- include "kvorum.check" . -}}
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
apiVersion: apps/v1
kind: StatefulSet
{{ include "kvorum.metadata" (dict "root" . "labels" (include "kvorum.dataLabels" . | fromYaml)) }}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ $name }}-members
  # No member is ready before the others run. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "kvorum.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "kvorum.ownSelector" . | fromYaml) (.Values.podLabels | default dict) .Values.commonLabels | toYaml | nindent 8 }}
      {{- with merge dict (.Values.podAnnotations | default dict) .Values.commonAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kvorum.podSettings" . | nindent 6 }}
      containers:
        - name: kvorum
          {{- include "kvorum.image" . | nindent 10 }}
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
            {{- toYaml . | nindent 12 }}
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
          {{- include "kvorum.probe" (list "startupProbe" "/livez" .Values 2 150) | nindent 10 }}
          {{- include "kvorum.probe" (list "livenessProbe" "/livez" .Values 10 8) | nindent 10 }}
          # A learner is not ready, so updates and evictions wait until a replacement has its vote.
          {{- include "kvorum.probe" (list "readinessProbe" "/readyz" .Values 2 3) | nindent 10 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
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
            {{- toYaml . | nindent 12 }}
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
        {{- toYaml . | nindent 8 }}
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
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "kvorum.ownSelector" . | nindent 18 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "kvorum.ownSelector" . | nindent 20 }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      {{- $members := dict "labelSelector" (dict "matchLabels" (include "kvorum.ownSelector" $ | fromYaml)) }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ ternary . (merge (deepCopy .) $members) (hasKey . "labelSelector") | toJson }}
        {{- end }}
      {{- end }}
  {{- if .Values.storage.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          {{- include "kvorum.dataLabels" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
  {{- end }}
