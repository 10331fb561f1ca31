{{- include "kvorum.defaults" . -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{- $name := include "kvorum.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $domain := include "kvorum.domain" . -}}
{{- $names := list (print "*." $domain) $domain $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) -}}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "kvorum.metadata" (dict "root" .) }}
spec:
  secretName: {{ include "kvorum.clientSecret" . | quote }}
  issuerRef:
    {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  # No common name, which would be a user. But some clients refuse an empty subject.
  subject:
    organizations: [kvorum]
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames:
    {{- concat $names (.Values.tls.certManager.dnsNames | default list) | uniq | toYaml | nindent 4 }}
{{- end }}
