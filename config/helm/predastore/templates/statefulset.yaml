{{- include "predastore.validate" . }}
{{- $name := include "predastore.name" . }}
{{- $scheme := .Values.tls.enabled | ternary "HTTPS" "HTTP" }}
{{- $settings := include "predastore.settings" . | fromYaml }}
{{- $claims := (include "predastore.claims" . | fromYaml).claims }}
{{- $claimsDigest := toJson $claims | sha256sum }}
{{- $installed := (((lookup "apps/v1" "StatefulSet" .Release.Namespace $name).metadata).annotations) | default dict }}
{{- if ne (get $installed "checksum/claims" | default $claimsDigest) $claimsDigest }}
{{- fail "`persistence` has changed, and Kubernetes cannot change the claims of a StatefulSet. Follow \"Grow a volume\" or \"Add a disk\" in docs/guide/kubernetes.md." }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "predastore.labels" . | nindent 4 }}
  annotations:
    checksum/claims: {{ quote $claimsDigest }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # The first pod cannot become ready alone, so the others must not wait for it.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "predastore.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "predastore.selector" . | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: predastore
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The NATS server may need long to save much metadata. s3d ends one that makes no progress.
      terminationGracePeriodSeconds: {{ add .Values.safeStopWaitSeconds 3600 }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "predastore.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "predastore.selector" . | nindent 20 }}
          {{- end }}
      initContainers:
        # The files of a Secret are readable by the group of the pod, and s3d accepts only a private key file.
        - name: private-key
          {{- include "predastore.container" . | nindent 10 }}
          command: [sh, -ec, 'umask 077; cat /run/keys/encryption-key > /run/private/encryption.key']
          volumeMounts:
            - { name: keys, mountPath: /run/keys, readOnly: true }
            - { name: private, mountPath: /run/private }
        # It ends at once unless `hold` lists the pod. No probe restarts an init container during a recovery.
        - name: hold
          {{- include "predastore.container" . | nindent 10 }}
          {{- include "predastore.nodeAccess" . | nindent 10 }}
          command:
            - sh
            - -c
            - 'case ",$HELD_PODS," in *",$POD_NAME,"*) exec s3d --hold ;; esac'
      containers:
        - name: predastore
          {{- include "predastore.container" . | nindent 10 }}
          {{- include "predastore.nodeAccess" . | nindent 10 }}
          ports:
            - { name: s3, containerPort: 8443 }
            - { name: nats, containerPort: 4222 }
            - { name: nats-routes, containerPort: 6222 }
            - { name: shards, containerPort: 9991, protocol: UDP }
            {{- with ($settings.s3).http_port }}
            - { name: http, containerPort: {{ int . }} }
            {{- end }}
            {{- with ($settings.website).port }}
            - { name: website, containerPort: {{ int . }} }
            {{- end }}
          # An hour, for loading much metadata or fetching it from another pod.
          startupProbe:
            httpGet: { path: /-/readyz, port: s3, scheme: {{ $scheme }} }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 1200
          readinessProbe:
            httpGet: { path: '/-/readyz?caught-up', port: s3, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
          # It does not depend on other pods, so their failure restarts no healthy one.
          livenessProbe:
            httpGet: { path: /-/healthz, port: s3, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          lifecycle:
            preStop:
              exec:
                # A rolling update does not check the pods that it has yet to replace. The last pause lets
                # the Service drop the pod, and lets pods that stop together all see the same verdict.
                command:
                  - sh
                  - -c
                  - s3d wait-safe-to-stop --timeout {{ int .Values.safeStopWaitSeconds }}s; sleep 10
      volumes:
        - name: keys
          secret:
            secretName: {{ include "predastore.keysSecret" . | quote }}
            defaultMode: 0440
            items:
              - { key: encryption-key, path: encryption-key }
        - name: admin
          secret:
            secretName: {{ include "predastore.adminSecret" . | quote }}
            defaultMode: 0440
            items:
              - { key: access-key-id, path: access-key-id }
              - { key: secret-access-key, path: secret-access-key }
        - name: private
          emptyDir: { medium: Memory, sizeLimit: 1Mi }
        - name: tmp
          emptyDir: {}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        {{- with (.Values.metrics).tokenSecret }}
        - name: metrics
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items:
              - { key: token, path: token }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $claims }}
    - metadata:
        name: {{ .name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .size }}
    {{- end }}
