{{- if gt (int .Values.replicas) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "predastore.name" . }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
spec:
  # A pod that has restarted counts as unavailable until it has its shards again.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "predastore.selector" . | nindent 6 }}
{{- end }}
