{{- include "kvorum.defaults" . -}}
{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kvorum.metadata" (dict "root" .) }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvorum.ownSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: {{ .Values.ports.client }}
        - port: {{ .Values.ports.metrics }}
    - ports:
        - port: {{ .Values.ports.peer }}
      from:
        - podSelector:
            matchLabels:
              {{- include "kvorum.selector" . | nindent 14 }}
        - podSelector:
            matchLabels:
              kvorum/resizes: {{ include "kvorum.name" . | quote }}
{{- end }}
