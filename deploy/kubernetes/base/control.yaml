apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: waiter-control
  namespace: waiter
spec:
  serviceName: waiter-control
  replicas: 3
  # After an outage no pod gets ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # Cluster DNS may return the old address of a restarted pod for 30 s. The next pod must not stop before then.
  minReadySeconds: 35
  selector:
    matchLabels: { app.kubernetes.io/component: control }
  template:
    metadata:
      labels: { app.kubernetes.io/component: control }
    spec:
      serviceAccountName: waiter-control
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/component: control }
      containers:
        - name: waiter
          image: waiter
          args:
            - up
            - --bootstrap=waiter-control-0
            # This also makes the pod IP a name of the API. The kubelet and Prometheus use it.
            - --host=$(POD_IP)
            - --advertise=$(POD_NAME).$(CONTROL_DOMAIN)
            - --name=$(POD_NAME)
            - --join=waiter-control-0.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-1.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-2.$(CONTROL_DOMAIN):9190
            - --config=/etc/waiter/config/waiter.yaml
            - --data-dir=/var/lib/waiter
            - --json
          resources:
            requests: { cpu: 250m, memory: 512Mi }
            limits: { memory: 2Gi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: waiter-control
  namespace: waiter
spec:
  clusterIP: None
  # Control nodes must find each other to get ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/component: control }
  ports:
    - { name: http, port: 9091 }
    - { name: grpc, port: 9190 }
    - { name: raft, port: 9191 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: waiter-control
  namespace: waiter
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: control }
