import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, request } from '../../../packages/testkit/src/index.ts'
import { findCommand } from '../../proxy/contestant.ts'

/** Another HTTP parser. */
export interface Judge {
  readonly name: 'Node' | 'nginx' | 'HAProxy'
  /** Ports in front of the backends that it was started with, in their order. */
  readonly ports: readonly number[]
}

/** Marks the responses that a judge generates itself. */
export const REFUSAL_FIELD = 'x-refused'
/** The readiness path. Every backend behind a judge answers it, with any status. */
const READY_TARGET = '/ready'
/** Limits of size are no matter here: they are as wide as Waiter's. */
const HEAD_KIB_MAX = 64
const REFUSALS = [400, 405, 408, 413, 414, 431, 500, 501, 502, 503, 504, 505]

type Routes = readonly { readonly port: number; readonly backendPort: number }[]

/** Each client connection keeps one backend connection, so a proxy that finds the end of a response reuses it. */
const haproxyConfig = (routes: Routes, refusalFile: string): string => `global
  nbthread 1
  tune.bufsize ${4 * HEAD_KIB_MAX * 1024}
  tune.http.maxhdr 1024
defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s
  option http-keep-alive
  http-reuse never
  retries 0
${[400, 408, 500, 502, 503, 504].map(status => `  errorfile ${status} ${refusalFile}`).join('\n')}
${routes
  .map(
    ({ port, backendPort }) => `listen on-${port}
  bind 127.0.0.1:${port} backlog 1024
  server one 127.0.0.1:${backendPort}`,
  )
  .join('\n')}
`

const nginxConfig = (routes: Routes, directory: string): string => `daemon off;
worker_processes 1;
pid ${directory}/nginx.pid;
error_log ${directory}/nginx.log;
events { worker_connections 4096; }
http {
  access_log off;
  tcp_nodelay on;
  client_max_body_size 0;
  large_client_header_buffers 8 ${HEAD_KIB_MAX}k;
  keepalive_requests 1000000;
  lingering_close off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${directory}/${name};`).join(' ')}
  proxy_http_version 1.1;
  proxy_set_header Connection "";
  proxy_set_header Host $http_host;
  proxy_buffer_size ${HEAD_KIB_MAX}k;
  proxy_buffers 8 ${HEAD_KIB_MAX}k;
  proxy_busy_buffers_size ${2 * HEAD_KIB_MAX}k;
  proxy_next_upstream off;
${routes
  .map(
    ({ port, backendPort }) => `
  upstream on-${port} { server 127.0.0.1:${backendPort} max_fails=0; keepalive 16; keepalive_requests 1000000; }
  server {
    listen 127.0.0.1:${port} backlog=1024;
    error_page ${REFUSALS.join(' ')} = @refusal;
    location / { proxy_pass http://on-${port}; }
    location @refusal { add_header ${REFUSAL_FIELD} $status always; return 502; }
  }`,
  )
  .join('')}
}
`

/** Starts nginx and HAProxy in front of each backend. Node is asked without a proxy: client and backend are Node. */
export async function startJudges(
  directory: string,
  backendPorts: readonly number[],
): Promise<{ judges: Judge[]; stop(): Promise<void> }> {
  const children: ChildProcess[] = []
  const start = async (
    name: 'nginx' | 'HAProxy',
    args: (file: string) => string[],
    config: (routes: Routes) => string,
  ): Promise<Judge> => {
    const command = findCommand(name.toLowerCase())
    if (command === undefined) throw new Error(`${name} is not installed (apt-get install haproxy nginx-light)`)
    const routes: { port: number; backendPort: number }[] = []
    for (const backendPort of backendPorts) routes.push({ port: await freePort(), backendPort })
    const file = join(directory, `${name}.conf`)
    writeFileSync(file, config(routes))
    children.push(spawn(command, args(file), { stdio: 'ignore' }))
    const ports = routes.map(({ port }) => port)
    await Promise.all(ports.map(port => eventually(() => isReady(port), `${name} to listen on port ${port}`)))
    return { name, ports }
  }
  const stop = async (): Promise<void> => {
    for (const child of children) {
      if (child.exitCode !== null || child.signalCode !== null) continue
      child.kill('SIGTERM')
      await once(child, 'exit')
    }
  }
  try {
    const refusalFile = join(directory, 'refusal.http')
    writeFileSync(refusalFile, `HTTP/1.1 502 Refused\r\n${REFUSAL_FIELD}: yes\r\nContent-Length: 0\r\n\r\n`)
    const haproxy = await start(
      'HAProxy',
      file => ['-db', '-f', file],
      routes => haproxyConfig(routes, refusalFile),
    )
    const nginx = await start(
      'nginx',
      file => ['-c', file, '-p', directory],
      routes => nginxConfig(routes, directory),
    )
    return { judges: [{ name: 'Node', ports: backendPorts }, nginx, haproxy], stop }
  } catch (error) {
    await stop()
    throw error
  }
}

async function isReady(port: number): Promise<true | undefined> {
  const { status } = await request({ port, path: READY_TARGET })
  return status === 200 || undefined
}
