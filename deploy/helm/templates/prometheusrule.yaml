{{- include "kvorum.defaults" . -}}
{{- if .Values.prometheusRule.enabled -}}
{{- $job := printf "etcd/%s/%s" .Release.Namespace (include "kvorum.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "kvorum.metadata" (dict "root" . "labels" .Values.prometheusRule.labels) }}
spec:
  groups:
    - name: kvorum
      rules:
        {{- range $severity, $duration := dict "critical" "1m" "warning" "10m" }}
        - alert: kvorumFinding
          expr: kvorum_finding{job="{{ $job }}", severity="{{ $severity }}"} == 1
          for: {{ $duration }}
          labels:
            severity: {{ $severity }}
          annotations:
            summary: A member has found something wrong.
            description: {{ "{{ $labels.pod }} of {{ $labels.job }} reports {{ $labels.name }}. `kvorum status --cluster` says what to do." | quote }}
        {{- end }}
        # Then nobody is left to report a finding.
        - alert: kvorumNoMemberAnswers
          expr: absent(up{job="{{ $job }}"} == 1)
          for: 3m
          labels:
            severity: critical
            job: {{ $job }}
          annotations:
            summary: No member answers.
            description: Prometheus reaches no member of {{ $job }}. Look at the pods and their logs.
{{- end }}
