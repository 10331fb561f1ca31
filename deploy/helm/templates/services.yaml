{{- include "kvorum.defaults" . -}}
# For clients: leads to the members that are ready.
apiVersion: v1
kind: Service
{{ include "kvorum.metadata" (dict "root" . "annotations" .Values.service.annotations) }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kvorum.ownSelector" . | nindent 4 }}
  ports:
    - name: client
      port: {{ .Values.ports.client }}
      targetPort: client
---
# Gives each member its host name.
apiVersion: v1
kind: Service
{{ include "kvorum.metadata" (dict "root" . "suffix" "-members" "labels" (dict "app.kubernetes.io/component" "members")) }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "kvorum.ownSelector" . | nindent 4 }}
  ports:
    - name: client
      port: {{ .Values.ports.client }}
      targetPort: client
    - name: peer
      port: {{ .Values.ports.peer }}
      targetPort: peer
    - name: metrics
      port: {{ .Values.ports.metrics }}
      targetPort: metrics
