apiVersion: v1
kind: Service
metadata:
  name: {{ include "predastore.name" . }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with include "predastore.trafficPolicy" . }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with .Values.service.ipFamilies }}
  ipFamilyPolicy: {{ gt (len .) 1 | ternary "RequireDualStack" "SingleStack" }}
  ipFamilies: {{ toJson . }}
  {{- end }}
  selector: {{- include "predastore.selector" . | nindent 4 }}
  ports:
    - { name: s3, port: {{ .Values.service.port }}, targetPort: s3 }
    {{- with ((.Values.settings).website).port }}
    - { name: website, port: {{ int . }}, targetPort: website }
    {{- end }}
