{{- include "kvorum.defaults" . -}}
{{- include "kvorum.check" . -}}
{{- $name := include "kvorum.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "kvorum.metadata" (dict "root" . "labels" (include "kvorum.dataLabels" . | fromYaml) "annotations" (dict "kvorum/pods" (include "kvorum.podChecksum" .))) }}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ $name }}-members
  # No member is ready before the others run. Updates still take one pod at a time, but do not wait
  # for a lower pod that is not ready: see kvorum.checkRestart.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "kvorum.selector" . | nindent 6 }}
  template:
    {{- include "kvorum.pod" . | nindent 4 }}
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
