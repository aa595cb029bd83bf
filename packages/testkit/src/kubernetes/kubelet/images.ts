import type { RequestListener } from 'node:http'
import type { Labels, Pod } from '../objects.ts'

/** The behaviour of a fake container image. Images that the cluster does not know cannot be pulled. */
export type FakeImage =
  | {
      /**
       * A local program to run. The container's `command` replaces it, and `args` replaces its arguments. It must
       * listen on the address in `$POD_IP`, because all pods share this machine's ports.
       */
      readonly command: readonly string[]
      readonly env?: Readonly<Record<string, string>>
    }
  | {
      /**
       * Serves HTTP on `$PORT` from the test's own process, which is far cheaper. Mounted files are below `root`. Without a
       * listener the container runs, but never opens its port.
       */
      serve(container: { readonly pod: Pod; readonly env: Labels; readonly root: string }): RequestListener | undefined
      /** How long the container takes to start. It is multiplied by the fake cluster's `timeScale`. */
      readonly startMs?: number
      readonly ignoresSigterm?: boolean
    }
  /** The container runs no process, and is immediately running and ready. */
  | 'no-process'

export type FakeImages = Readonly<Record<string, FakeImage>>
