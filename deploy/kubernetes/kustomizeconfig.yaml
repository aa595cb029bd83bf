# Tells kustomize where a WaiterToken names images, Secrets and other objects. Copy this file beside your kustomization, and add:
#   configurations: [kustomizeconfig.yaml]
# kustomize finds the images of the containers in `pod-template` by itself.
images:
  - { kind: WaiterToken, path: spec/image }
nameReference:
  - kind: Secret
    version: v1
    fieldSpecs:
      - { kind: WaiterToken, path: spec/secrets/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/imagePullSecrets/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/secret/secretName }
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/projected/sources/secret/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/csi/nodePublishSecretRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/containers/env/valueFrom/secretKeyRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/containers/envFrom/secretRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/initContainers/env/valueFrom/secretKeyRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/initContainers/envFrom/secretRef/name }
  - kind: ConfigMap
    version: v1
    fieldSpecs:
      - { kind: WaiterToken, path: spec/config-maps/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/configMap/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/projected/sources/configMap/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/containers/env/valueFrom/configMapKeyRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/containers/envFrom/configMapRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/initContainers/env/valueFrom/configMapKeyRef/name }
      - { kind: WaiterToken, path: spec/pod-template/spec/initContainers/envFrom/configMapRef/name }
  - kind: PersistentVolumeClaim
    version: v1
    fieldSpecs:
      - { kind: WaiterToken, path: spec/pod-template/spec/volumes/persistentVolumeClaim/claimName }
  - kind: ServiceAccount
    version: v1
    fieldSpecs:
      - { kind: WaiterToken, path: spec/service-account }
