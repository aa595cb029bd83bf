// Describes an application's needs behind HTTPS, with a router on another address, and with several instances.
import type { JsonObject } from '@waiter/documents'

export interface Hit {
  readonly path: string
  readonly match: RegExpExecArray
}

/** An application, as the entries of the tables see it. */
export interface Application {
  /** The application's dependencies from npm and PyPI, and the name of its provider, all in lower case. */
  readonly packages: readonly string[]
  readonly paths: readonly string[]
  /** The command of its server. It is empty for an image. */
  readonly cmd: string
  read(path: string): string
  /** Returns the first match in the code of its server, without tests and comment lines. */
  search(pattern: RegExp): Hit | undefined
  /** Returns the first 200 matches of a global pattern in the same code. */
  searchAll(pattern: RegExp): readonly Hit[]
  /** Tests the whole text of all JavaScript and TypeScript files, unlike `search`. Returns true if they are too many to tell. */
  mayHave(test: (text: string) => boolean): boolean
}

export interface Deployment {
  /** The token's host names, the main one first. A wildcard begins with `*.`. */
  readonly hosts: readonly string[]
  /** The keys of the stored token, the folder and the flags. */
  readonly keys: JsonObject
  /** True if visitors use HTTPS, as far as the addresses show. */
  readonly isHttps: boolean
}

/** Returns true if the token has a variable or a secret of this name. */
export type IsSet = (variable: string) => boolean

/** A change to the server's command. */
export interface Edit {
  /** How messages call it. */
  readonly name: string
  /** A text that the changed command contains. A command that has it needs no change. */
  readonly mark: string
  apply(cmd: string, deployment: Deployment, application: Application): string
  /** Further files of the upload, which the changed command needs. */
  files?(application: Application): Readonly<Record<string, string>>
}

export interface Sessions {
  readonly affinity: 'cookie' | `header:${string}`
  /** The longest pause within a session. */
  readonly idleSecs: number
  /** Set if each client keeps a stream open. */
  readonly hasStreams?: true
  /** Set if a session may begin without a cookie or a header that shows it, so that every client must be bound. */
  readonly beginsUnseen?: true
}

/** A finding that only the owner may live with. It stops a deployment that others can reach. */
export interface Exposure {
  /** How `skip-checks` calls it. */
  readonly name: string
  /** The message, which names the problem and the line or command that mends it. */
  readonly text: string
  /** The finding does not apply while one of these variables has a value. */
  readonly variables?: readonly string[]
}

/** Says that advice concerns a certain fault. Such advice stops every deployment. */
interface Fault {
  /** How `skip-checks` calls it. */
  readonly name: string
  isCertain(application: Application, deployment: Deployment, isSet: IsSet): boolean
}

/** An entry of a table. It applies if all of its conditions hold. */
export interface Need {
  /** How messages call it. The default is the package that has matched. */
  readonly name?: string
  readonly package?: RegExp
  readonly unlessPackage?: RegExp
  readonly file?: RegExp
  readonly cmd?: RegExp
  readonly code?: RegExp
  readonly unlessCode?: RegExp
  when?(application: Application, isSet: IsSet, keys: JsonObject): boolean

  readonly edit?: Edit
  /** Set if only one instance knows a session. */
  readonly sessions?: Sessions
  /** State of an instance that all clients must see, so that only a single instance helps. */
  readonly commonState?: string
  /**
   * Work outside of requests. `unasked` work needs no request at all. The other kinds go on after a response, and a
   * server that is told to stop finishes those that are `awaited`.
   */
  readonly work?: 'unasked' | 'awaited' | 'detached'
  /** Returns the variables that must hold a random key. Of the names in an inner list, one is enough. */
  secrets?(application: Application): readonly (readonly string[])[]
  exposes?(application: Application, deployment: Deployment, isSet: IsSet): readonly Exposure[]
  /** Returns the lines that the user must write, if no default can help. */
  advise?(application: Application, deployment: Deployment, isSet: IsSet): string | undefined
  readonly fault?: Fault
}

/** Returns shell text that gives a variable a value, unless `env` or a secret has set it. */
export function exportDefault(name: string, value: string): string {
  return `export ${name}="\${${name}-${value}}"; `
}

export function setVariable(name: string, value: string | ((deployment: Deployment) => string)): Edit {
  return {
    name: typeof value === 'string' ? `${name}=${value}` : name,
    mark: `\${${name}-`,
    apply: (cmd, deployment) => exportDefault(name, typeof value === 'string' ? value : value(deployment)) + cmd,
  }
}

/** Returns true for a host name that other machines can use. */
export function isDomain(host: string): boolean {
  return host.includes('.') && !host.endsWith('.localhost')
}
