apiVersion: apps/v1
kind: Deployment
metadata:
  name: waiter-router
  namespace: waiter
spec:
  # The HorizontalPodAutoscaler sets the replicas.
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
  selector:
    matchLabels: { app.kubernetes.io/component: router }
  template:
    metadata:
      labels: { app.kubernetes.io/component: router }
    spec:
      automountServiceAccountToken: false
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/component: router }
      containers:
        - name: waiter
          image: waiter
          args:
            - up
            - --roles=router
            - --advertise=$(POD_IP)
            - --name=$(POD_NAME)
            - --join=waiter-control-0.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-1.$(CONTROL_DOMAIN):9190
            - --join=waiter-control-2.$(CONTROL_DOMAIN):9190
            - --config=/etc/waiter/config/waiter.yaml
            - --data-dir=/var/lib/waiter
            - --json
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 1Gi }
      volumes:
        # Room for the request log, and for a backup that is being restored.
        - name: data
          emptyDir: { sizeLimit: 5Gi }
---
apiVersion: v1
kind: Service
metadata:
  name: waiter
  namespace: waiter
spec:
  selector: { app.kubernetes.io/component: router }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: waiter-router
  namespace: waiter
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: waiter-router }
  minReplicas: 2
  maxReplicas: 20
  metrics:
    # A router process can use one core.
    - type: Resource
      resource:
        name: cpu
        target: { type: AverageValue, averageValue: 500m }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: waiter-router
  namespace: waiter
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/component: router }
