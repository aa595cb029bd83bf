# Generated from deploy/helm/waiter by `npm run gen:manifests`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: waiter-scripts
  namespace: "waiter"
  labels: { app.kubernetes.io/name: waiter }
data:
  check-ready.sh: |
    # The readiness probe of releases up to 0.3.0. Their pods still run it during an upgrade, and read it from this ConfigMap.
    # Usage: bash check-ready.sh POD_IP PORT SERVICE_HOST SERVICE_PORT
    # A Service without ready pods refuses all connections. So a pod that fails /ready leaves the Service only if another
    # router there passes it. Release 0.2.0 has no /ready, and is judged by /status alone.

    # ask HOST PORT PATH SECONDS prints the status of the response, or nothing if there is none in time.
    ask() {
      timeout "$4" bash -c '
        exec 3<>"/dev/tcp/$0/$1" &&
          printf "GET %s HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n" "$2" >&3 &&
          read -r _ status _ <&3 &&
          echo "$status"' "$1" "$2" "$3" 2>/dev/null
    }

    status=$(ask "$1" "$2" /status 7)
    if [ "$status" != 200 ]; then
      echo "/status answered ${status:-nothing}"
      exit 1
    fi
    [ "$(ask "$1" "$2" /ready 7)" = 503 ] || exit 0

    # Each new connection to the Service reaches a random router, which may be this one.
    others=$(for _ in 1 2 3 4 5 6 7 8; do ask "$3" "$4" /ready 2 & done)
    if [[ $others == *200* ]]; then
      echo "/ready answered 503, and other routers are ready"
      exit 1
    fi
  create-secret.mjs: |
    // Usage: node create-secret.mjs SERVICE-ACCOUNT-DIRECTORY
    import { createHash, randomBytes } from 'node:crypto'
    import { once } from 'node:events'
    import { readFileSync } from 'node:fs'
    import { request } from 'node:https'
    import { join } from 'node:path'
    import { text } from 'node:stream/consumers'

    /** The API server itself gives up after a minute. The Job tries again. */
    const TIMEOUT_MS = 60_000

    const read = name => readFileSync(join(process.argv[2], name), 'utf8')
    const adminKey = randomBytes(32).toString('base64url')
    const values = {
      passwords: JSON.stringify([randomBytes(32).toString('hex')]),
      'api-keys': `- { user: admin, sha256: "${createHash('sha256').update(adminKey).digest('hex')}" }\n`,
      'admin-key': adminKey,
    }
    const data = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, btoa(value)]))

    const call = request({
      host: process.env.KUBERNETES_SERVICE_HOST,
      port: process.env.KUBERNETES_SERVICE_PORT,
      ca: read('ca.crt'),
      method: 'POST',
      path: `/api/v1/namespaces/${read('namespace')}/secrets`,
      headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/json' },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    })
    call.end(JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'waiter' }, data }))
    const [response] = await once(call, 'response')
    const body = await text(response)
    if (response.statusCode < 300) console.log('Created the Secret waiter.')
    else if (response.statusCode === 409) console.log('The Secret waiter exists and was not changed.')
    else throw new Error(`Cannot create the Secret waiter: ${response.statusCode} ${body}`)
