import type { Start } from '../plan.ts'

/** How an application of one framework runs. */
export interface PythonApp {
  readonly start?: Start
  /** The package whose program `start` calls. It is installed also if the project does not list it. */
  readonly server?: string
  /** A further step of the build. */
  readonly afterInstall?: string | undefined
  readonly files?: Readonly<Record<string, string>>
}
