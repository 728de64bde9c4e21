// The commands that production.md gives an operator, word for word. commands.test.ts keeps the two in step.

export const COMPOSE = {
  up: 'docker compose up --detach --build --wait',
  mesh: 'docker compose exec app mesh',
  dash: 'docker compose run --rm --build mesh dash --port 8081',
  check: 'docker compose run --rm --build mesh check mesh.ts',
  drain: 'docker compose stop',
  reloadProxy: 'caddy reload',
}

export const KUBECTL = {
  makeSecret: '(umask 077; openssl rand -hex 32 > mesh.secret)',
  storeSecrets: `kubectl create secret generic mesh --from-file=mesh.secret
kubectl create secret generic mesh-env --from-literal=PROXIES=1`,
  apply: 'kubectl apply -f kubernetes.yaml',
  wait: 'kubectl rollout status statefulset mesh',
  dash: 'kubectl exec -it mesh-0 -- mesh dash --port 8081',
  forward: 'kubectl port-forward mesh-0 8081',
  check:
    'kubectl run mesh-check --image=my-mesh:2 --rm --attach --restart=Never --override-type=strategic --overrides="$(cat check-pod.json)"',
  rollOut: 'kubectl set image statefulset/mesh mesh=my-mesh:2',
  drain: 'kubectl drain NODE --ignore-daemonsets --delete-emptydir-data',
  uncordon: 'kubectl uncordon NODE',
  giveUp: `kubectl delete node NODE
kubectl delete pvc data-mesh-2 --wait=false
kubectl delete pod mesh-2 --force --ignore-not-found`,
}
