# What control nodes and routers have in common. kustomization.yaml chooses the targets, not this kind and name.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: any
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 130
      containers:
        - name: waiter
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: CONTROL_DOMAIN
              value: waiter-control.$(POD_NAMESPACE).svc
            - name: WAITER_PASSWORD_STORE_CONFIG__CONFIGURED__PASSWORDS_FILE
              value: /etc/waiter/secret/passwords
            - name: WAITER_AUTHENTICATOR_CONFIG__API_KEYS__KEYS_FILE
              value: /etc/waiter/secret/api-keys
          ports:
            - { name: http, containerPort: 9091 }
          # There is no liveness probe: Waiter restarts its own processes, and a restart cannot restore a lost quorum.
          readinessProbe:
            # It checks /status and /ready, but keeps the pods in the Service if all of them fail /ready.
            exec:
              command:
                - sh
                - -c
                - exec node /etc/waiter/probe/check-ready.mjs "$POD_IP" 9091 "http://waiter.$POD_NAMESPACE.svc"
            periodSeconds: 5
            # Removing a slow router would overload the others. A terminating pod is removed without this probe.
            timeoutSeconds: 10
          volumeMounts:
            - { name: data, mountPath: /var/lib/waiter }
            - { name: config, mountPath: /etc/waiter/config, readOnly: true }
            - { name: secret, mountPath: /etc/waiter/secret, readOnly: true }
            - { name: probe, mountPath: /etc/waiter/probe, readOnly: true }
      volumes:
        - name: probe
          configMap: { name: waiter-check-ready }
        - name: config
          configMap: { name: waiter-config }
        - name: secret
          secret:
            secretName: waiter
            items:
              - { key: passwords, path: passwords }
              - { key: api-keys, path: api-keys }
