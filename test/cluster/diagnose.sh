# Runs inside the cluster after a failure, because all logs end with the cluster.
kubectl() { command kubectl --request-timeout=10s "$@"; }
{
  tail --lines=5 /run/cluster/logs/*
  kubectl get nodes,pods --all-namespaces --output=wide | head --lines=60
  kubectl get events --all-namespaces --field-selector=type=Warning --sort-by=lastTimestamp | tail --lines=30
  kubectl logs --namespace=waiter --selector=app.kubernetes.io/name=waiter --prefix --tail=30
} 2>&1 | cut --characters=-400
