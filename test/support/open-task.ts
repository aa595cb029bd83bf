/** Tasks through the API, so that a test can choose the router of each call. */
import { eventually, type StartedWaiter } from '@waiter/testkit'

/** A task that waits for input, and then prints it. */
export interface OpenTask {
  /** The id under which `GET /tasks` lists it. */
  readonly id: string
  /** Sends the input, and returns the whole output and the exit code. */
  finish(via: StartedWaiter, input: string): Promise<{ output: string; code: number }>
}

async function send(waiter: StartedWaiter, method: string, path: string, body: object) {
  const { status, text } = await waiter.request({ method, path, body: JSON.stringify(body) })
  if (status !== 200) throw new Error(`${method} ${path} answered ${status}: ${text}`)
  return JSON.parse(text)
}

/** Starts `cat` as a task of the token, and waits until it runs. */
export async function openTask(waiter: StartedWaiter, token: string): Promise<OpenTask> {
  const { id } = await send(waiter, 'POST', '/tasks', { token })
  const path = `/tasks/${id}`
  await eventually(async () => {
    await send(waiter, 'PUT', path, { token, command: 'cat' })
    return (await waiter.api(path)).state === 'running' || undefined
  }, `a task of ${token} to run`)
  return {
    id: id.split('.')[0],
    finish: async (via, input) => {
      const stdin = { at: 0, base64: btoa(input), last: true }
      const { output, end } = await eventually(async () => {
        await send(via, 'POST', `${path}/input`, { stdin })
        const report = await via.api(path)
        return report.end === null ? undefined : report
      }, `the task of ${token} to end`)
      return { output: output.map(({ base64 }: { base64: string }) => atob(base64)).join(''), code: end['exit-code'] }
    },
  }
}

/** Returns the id, kind and token of each running task, oldest first. */
export async function listTasks(waiter: StartedWaiter): Promise<string[][]> {
  const { tasks } = await waiter.api('/tasks')
  return tasks.map(({ id, kind, token }: Record<string, string>) => [id, kind, token])
}
