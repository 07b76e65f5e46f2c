{{/* The variables and mounts of the node, which the container `hold` needs too. */}}
{{- define "predastore.nodeAccess" -}}
{{- $name := include "predastore.name" . }}
{{- $inNamespace := printf "%s.%s" $name .Release.Namespace }}
{{- $names := list $name $inNamespace (printf "%s.svc" $inNamespace) (printf "%s.svc.%s" $inNamespace .Values.clusterDomain) }}
{{- $names = concat $names .Values.domains }}
{{- if (.Values.ingress).enabled }}{{ $names = append $names .Values.ingress.host | uniq }}{{ end }}
{{- $settings := include "predastore.settings" . | fromYaml }}
{{- $claims := (include "predastore.claims" . | fromYaml).claims }}
{{- $disks := list }}
{{- range rest $claims }}{{ $disks = append $disks .path }}{{ end -}}
envFrom:
  - configMapRef:
      name: {{ $name }}-peers
env:
  - name: POD_NAME
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  - name: PREDASTORE_ADDRESS
    value: $(POD_NAME).{{ include "predastore.peerService" . }}
  {{- if include "predastore.hasIpv6" . }}
  - name: PREDASTORE_HOST
    value: '::'
  {{- end }}
  - name: PREDASTORE_DOMAINS
    value: {{ join "," $names | quote }}
  - name: PREDASTORE_PUBLIC_ENDPOINT
    value: {{ include "predastore.publicEndpoint" . | quote }}
  - name: PREDASTORE_REGION
    value: {{ quote .Values.region }}
  - name: PREDASTORE_ERASURE_CODE
    value: {{ quote .Values.erasureCode }}
  - name: PREDASTORE_ENCRYPTION_KEY_FILE
    value: /run/private/encryption.key
  - name: PREDASTORE_ACCESS_KEY_ID_FILE
    value: /run/keys/access-key-id
  - name: PREDASTORE_SECRET_ACCESS_KEY_FILE
    value: /run/keys/secret-access-key
  - name: PREDASTORE_TLS
    value: {{ .Values.tls.enabled | ternary "on" "off" | quote }}
  {{- if .Values.tls.existingSecret }}
  - name: PREDASTORE_TLS_CERT
    value: /run/tls/tls.crt
  - name: PREDASTORE_TLS_KEY
    value: /run/tls/tls.key
  {{- end }}
  {{- with .Values.buckets }}
  - name: PREDASTORE_BUCKETS
    value: {{ join "," . | quote }}
  {{- end }}
  {{- with $disks }}
  - name: PREDASTORE_DISKS
    value: {{ join "," . | quote }}
  {{- end }}
  {{- with $settings }}
  - name: PREDASTORE_SETTINGS
    value: {{ toToml . | replace "$" "$$" | quote }}
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  {{- range $claims }}
  - { name: {{ .name }}, mountPath: {{ .path }} }
  {{- end }}
  - { name: admin, mountPath: /run/keys, readOnly: true }
  - { name: private, mountPath: /run/private, readOnly: true }
  - { name: tmp, mountPath: /tmp }
  {{- if .Values.tls.existingSecret }}
  - { name: tls, mountPath: /run/tls, readOnly: true }
  {{- end }}
  {{- if (.Values.metrics).tokenSecret }}
  - { name: metrics, mountPath: /run/metrics, readOnly: true }
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
