import { isDeepStrictEqual } from 'node:util'
import { readAppDefinition, refuse } from './app-definition.ts'
import { FakeApp, type FakeAppContext, FRAMEWORK_ID } from './fake-app.ts'

/** The part of Marathon's v2 REST API that Waiter uses, without the transport. */
export class RestApi {
  /** All apps, including deleted ones, whose tasks may still be running. */
  readonly apps: FakeApp[] = []
  readonly #context: FakeAppContext

  constructor(context: FakeAppContext) {
    this.#context = context
  }

  get visibleApps(): readonly FakeApp[] {
    return this.apps.filter(app => !app.isDeleted)
  }

  /**
   * Executes a call and returns the response body.
   * @throws Refusal if the call is rejected
   */
  call(method: string, target: string, body: object = {}): object {
    const [path = '', search] = target.split('?')
    const query = new URLSearchParams(search)
    const [, resource, id = '', taskId] = /^\/v2\/(\w+)(\/.+?)?(?:\/tasks\/(.+))?$/.exec(path) ?? []
    const routes: Record<string, () => object> = {
      'GET info': () => ({ name: 'marathon', frameworkId: FRAMEWORK_ID }),
      'GET queue': () => ({ queue: this.visibleApps.flatMap(renderQueueEntry) }),
      'GET deployments': () =>
        this.apps.flatMap(({ deployment, definition }) =>
          deployment ? { ...deployment, affectedApps: [definition.id] } : [],
        ),
      'DELETE deployments/ID': () => this.#cancel(id.slice(1)),
      'GET apps': () => ({ apps: this.#select(query.get('label')).map(app => render(app, query, 'apps')) }),
      'POST apps': () => this.#create(body, query),
      'GET apps/ID': () => ({ app: render(this.#find(id), query, 'app') }),
      'PATCH apps/ID': () => this.#patch(this.#find(id), body, query),
      'DELETE apps/ID': () =>
        taskId === undefined ? this.#delete(this.#find(id), query) : this.#kill(this.#find(id), taskId, query),
    }
    const route = routes[`${method} ${resource}${id && '/ID'}`]
    if (route === undefined) throw refuse(405, `The double does not implement ${method} ${path}`)
    return route()
  }

  #select(selector: string | null): readonly FakeApp[] {
    if (selector === null) return this.visibleApps
    const [, key, value] = /^([\w.-]+)==((?:[\w.-]|\\.)+)$/.exec(selector) ?? []
    if (key === undefined) throw refuse(400, `Can not parse label selector ${selector}`)
    return this.visibleApps.filter(({ definition }) => definition.labels[key] === value?.replace(/\\(.)/g, '$1'))
  }

  #find(id: string): FakeApp {
    const app = this.visibleApps.find(({ definition }) => definition.id === id)
    if (app === undefined) throw refuse(404, `App '${id}' does not exist`)
    return app
  }

  #create(body: object, query: URLSearchParams): object {
    const definition = readAppDefinition(body)
    this.#requireRoom()
    for (const app of this.apps.filter(other => other.definition.id === definition.id)) {
      if (!app.isDeleted) throw refuse(409, `An app with id [${definition.id}] already exists.`)
      requireUnlocked(app, query)
    }
    this.apps.push(new FakeApp(definition, this.#context))
    this.#context.publish('api_post_event', { appDefinition: definition })
    return definition
  }

  /** Updates an app's definition. Any change except scaling restarts all its tasks. */
  #patch(app: FakeApp, body: object, query: URLSearchParams): object {
    this.#requireRoom()
    requireUnlocked(app, query)
    const definition = readAppDefinition({ ...app.definition, ...body })
    const isScaling = isDeepStrictEqual(definition, { ...app.definition, instances: definition.instances })
    this.#context.publish('api_post_event', { appDefinition: definition })
    return app.deploy(definition, isScaling ? [] : [...app.tasks.keys()])
  }

  #delete(app: FakeApp, query: URLSearchParams): object {
    this.#requireRoom()
    requireUnlocked(app, query)
    app.isDeleted = true
    return app.deploy({ ...app.definition, instances: 0 })
  }

  /**
   * Kills a task. Each call with `scale` lowers the instance count, even if the task is already being killed. For an
   * unknown task, such a call succeeds and keeps the count.
   */
  #kill(app: FakeApp, taskId: string, query: URLSearchParams): object {
    const task = app.tasks.get(taskId)
    if (query.get('scale') !== 'true') {
      if (task === undefined) throw refuse(404, `Task '${taskId}' does not exist`)
      app.kill(taskId)
      return { task }
    }
    this.#requireRoom()
    requireUnlocked(app, query)
    if (task === undefined) return app.deploy(app.definition)
    return app.deploy({ ...app.definition, instances: Math.max(0, app.definition.instances - 1) }, [taskId])
  }

  /** At the limit of running deployments, Marathon refuses every change, even a forced one. */
  #requireRoom(): void {
    const max = this.#context.flags.maxRunningDeployments
    if (this.apps.filter(({ deployment }) => deployment !== undefined).length >= max)
      throw refuse(403, `Max number (${max}) of running deployments is achieved.`)
  }

  #cancel(id: string): object {
    const app = this.apps.find(({ deployment }) => deployment?.id === id)
    if (app === undefined) throw refuse(404, `DeploymentPlan ${id} does not exist`)
    app.deployment = undefined
    return {}
  }
}

function requireUnlocked({ deployment }: FakeApp, query: URLSearchParams): void {
  if (deployment !== undefined && query.get('force') !== 'true')
    throw refuse(409, 'App is locked by one or more deployments.', { deployments: [{ id: deployment.id }] })
}

function render(app: FakeApp, query: URLSearchParams, prefix: string): object {
  return {
    ...app.definition,
    versionInfo: { lastConfigChangeAt: app.createdAt },
    ...(query.has('embed', `${prefix}.tasks`) && { tasks: [...app.tasks.values()] }),
    ...(query.has('embed', `${prefix}.lastTaskFailure`) && { lastTaskFailure: app.lastTaskFailure }),
  }
}

function renderQueueEntry({ definition, tasks, shortage }: FakeApp): object[] {
  const count = definition.instances - tasks.size
  const reasons = ['UnfulfilledRole', 'InsufficientCpus', 'InsufficientPorts']
  const rejectSummaryLastOffers = reasons.map(reason => ({
    reason,
    declined: reason === shortage ? 1 : 0,
    processed: 1,
  }))
  return count > 0 ? [{ app: definition, count, processedOffersSummary: { rejectSummaryLastOffers } }] : []
}
