{{- include "kvorum.defaults" . -}}
{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "kvorum.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) }}
spec:
  selector:
    matchLabels:
      {{- include "kvorum.ownSelector" . | nindent 6 }}
      app.kubernetes.io/component: members
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # The rules in deploy/prometheus expect one job for each cluster, with "etcd" in its name.
        - action: replace
          targetLabel: job
          replacement: etcd/{{ .Release.Namespace }}/{{ include "kvorum.name" . }}
{{- end }}
