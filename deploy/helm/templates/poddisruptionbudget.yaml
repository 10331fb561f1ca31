{{- include "kvorum.defaults" . -}}
{{- /* For a single member, a budget would only keep its node from being drained. */ -}}
{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.members) 1) -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "kvorum.metadata" (dict "root" .) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "kvorum.ownSelector" . | nindent 6 }}
{{- end }}
