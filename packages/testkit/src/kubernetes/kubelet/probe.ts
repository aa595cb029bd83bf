import { connect } from 'node:net'
import type { Container, Probe } from '../objects.ts'

/** Runs a container's readiness probe once. */
export async function probeOnce(probe: Probe, container: Container, ip: string): Promise<boolean> {
  const timeoutMs = (probe.timeoutSeconds ?? 1) * 1_000
  if (probe.httpGet !== undefined) {
    const { port, path = '/' } = probe.httpGet
    const url = `http://${ip}:${findPort(container, port)}${path}`
    try {
      const { status, body } = await fetch(url, { signal: AbortSignal.timeout(timeoutMs), redirect: 'manual' })
      await body?.cancel()
      return status >= 200 && status < 400
    } catch {
      return false
    }
  }
  if (probe.tcpSocket === undefined) return true
  return await canConnect(ip, findPort(container, probe.tcpSocket.port), timeoutMs)
}

function findPort({ ports = [] }: Container, port: number | string): number {
  if (typeof port === 'number') return port
  return ports.find(({ name }) => name === port)?.containerPort ?? Number(port)
}

function canConnect(host: string, port: number, timeoutMs: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port })
    const finish = (answer: boolean): void => {
      socket.destroy()
      resolve(answer)
    }
    socket.setTimeout(timeoutMs, () => finish(false))
    socket.once('connect', () => finish(true))
    socket.once('error', () => finish(false))
  })
}
