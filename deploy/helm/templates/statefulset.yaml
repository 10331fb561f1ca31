{{- include "kvorum.check" . -}}
{{- $name := include "kvorum.name" . -}}
{{- $peerSecret := include "kvorum.peerSecret" . -}}
{{- $repository := required "set image.repository to where you have pushed kvorum's image" .Values.image.repository -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "kvorum.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ $name }}-members
  # No member is ready before the others run. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "kvorum.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kvorum.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      # A Service named etcd would set ETCD_* variables, which the server reads as flags.
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: kvorum
          image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
            {{- if .Values.tls.secretName }}
            # For etcdctl in "kubectl exec".
            - name: ETCDCTL_ENDPOINTS
              value: https://$(POD_NAME).{{ include "kvorum.domain" . }}:2379
            - name: ETCDCTL_CACERT
              value: /etc/kvorum/tls/ca.crt
            - name: ETCDCTL_CERT
              value: /etc/kvorum/tls/tls.crt
            - name: ETCDCTL_KEY
              value: /etc/kvorum/tls/tls.key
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
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          # /livez answers while a member waits for others, restores or loads, however long it takes.
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 15
            failureThreshold: 150
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
          # A learner is not ready, so updates and evictions wait until a replacement has its vote.
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 15
            failureThreshold: 3
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/etcd
            {{- if .Values.tls.secretName }}
            - name: tls
              mountPath: /etc/kvorum/tls
              readOnly: true
            {{- end }}
            {{- if $peerSecret }}
            - name: peer-tls
              mountPath: /etc/kvorum/peer-tls
              readOnly: true
            {{- end }}
            {{- if .Values.backup.encryptionSecretName }}
            - name: backup-key
              mountPath: /etc/kvorum/backup
              readOnly: true
            {{- end }}
            {{- if .Values.backup.claimName }}
            - name: backup
              mountPath: /backup
            {{- end }}
      volumes:
        {{- range $volume, $secret := dict "tls" .Values.tls.secretName "peer-tls" $peerSecret "backup-key" .Values.backup.encryptionSecretName }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret:
            secretName: {{ $secret | quote }}
            # 0440: for the group of fsGroup.
            defaultMode: 288
        {{- end }}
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
                  {{- include "kvorum.selector" . | nindent 18 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "kvorum.selector" . | nindent 20 }}
        {{- end }}
      {{- range $field := list "nodeSelector" "tolerations" }}
      {{- with get $.Values $field }}
      {{ $field }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      {{- $members := dict "labelSelector" (dict "matchLabels" (include "kvorum.selector" $ | fromYaml)) }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ ternary . (merge (deepCopy .) $members) (hasKey . "labelSelector") | toJson }}
        {{- end }}
      {{- end }}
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
