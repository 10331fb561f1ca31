{{- include "kvorum.defaults" . -}}
{{- $name := include "kvorum.name" . -}}
{{- $peerSecret := include "kvorum.peerSecret" . -}}
# Outside the pods' template, so that no member restarts for a change of size. It stays with the claims.
apiVersion: v1
kind: ConfigMap
{{ include "kvorum.metadata" (dict "root" . "suffix" "-size" "annotations" (ternary (dict "helm.sh/resource-policy" "keep") dict .Values.storage.enabled)) }}
data:
  members: {{ .Values.members | quote }}
  initialMembers: {{ include "kvorum.initialMembers" . | quote }}
  pods: {{ include "kvorum.podChecksum" . | quote }}
{{- /* With the same size, the hook lets members return whom a failed upgrade has removed. */}}
{{- $installed := include "kvorum.installed" . | fromYaml }}
{{- $members := int .Values.members }}
{{- $isSettled := and (eq (int $installed.size) $members) (or (not $installed.hasSet) (eq (int $installed.ready) $members)) }}
{{- $hook := dict
  "helm.sh/hook" (ternary "pre-rollback" "pre-upgrade,pre-rollback" $isSettled)
  "helm.sh/hook-weight" "1000"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed"
}}
---
# Members leave before their pods do, and no pod restarts if that loses the quorum. If this fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
{{ include "kvorum.metadata" (dict "root" . "suffix" "-resize" "annotations" $hook) }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- merge (dict "kvorum/resizes" $name) (.Values.podLabels | default dict) .Values.commonLabels | toYaml | nindent 8 }}
      {{- with merge dict (.Values.resizeJob.podAnnotations | default dict) .Values.commonAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      {{- include "kvorum.podSettings" . | nindent 6 }}
      {{- with dig "nodeAffinity" dict (.Values.affinity | default dict) }}
      affinity: {{ dict "nodeAffinity" . | toJson }}
      {{- end }}
      containers:
        - name: resize
          {{- include "kvorum.image" . | nindent 10 }}
          command: [/usr/local/bin/kvorum]
          args:
            - resize
            - {{ .Values.members | quote }}
            {{- range regexFindAll "(?m)^--(initial-cluster|peer-).*" (include "kvorum.flags" .) -1 }}
            - {{ . | quote }}
            {{- end }}
          env:
            # Still the old size. Argo CD also runs the hook before an installation, when nothing exists.
            - name: ETCD_CLUSTER_SIZE
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}-size
                  key: members
                  optional: true
            {{- if include "kvorum.guardsQuorum" . }}
            - name: KVORUM_ALLOWING_VALUE
              value: {{ include "kvorum.allowingValue" . | quote }}
            # The pods restart if these two differ.
            - name: KVORUM_NEXT_PODS
              value: {{ include "kvorum.podChecksum" . | quote }}
            - name: KVORUM_PRESENT_PODS
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}-size
                  key: pods
                  optional: true
            {{- end }}
          resources:
            {{- .Values.resizeJob.resources | default (fromYaml "{requests: {cpu: 100m}, limits: {cpu: 1, memory: 256Mi}}") | toYaml | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- with $peerSecret }}
          volumeMounts:
            - name: peer-tls
              mountPath: /etc/kvorum/peer-tls
              readOnly: true
      volumes:
        - name: peer-tls
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288
            optional: true
      {{- end }}
