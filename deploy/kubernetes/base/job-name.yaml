# Kubernetes refuses a change of a Job's image, so the Job needs another name for each image. kustomize writes the image into a
# ConfigMap, appends a hash of the content to the ConfigMap's name, and gives the Job the same name.
images:
  - kind: ConfigMap
    path: data/job-image
nameReference:
  - kind: ConfigMap
    fieldSpecs:
      - kind: Job
        path: metadata/name
