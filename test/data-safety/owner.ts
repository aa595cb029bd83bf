import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { embedReleaseLine } from '@waiter/applications'
import type { DeploymentReport, HistoryEntry } from '@waiter/status'
import { eventually } from '@waiter/testkit'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { planCrash } from './crash.ts'
import { describe, Oracle, type Settings, type Write } from './oracle.ts'
import { type Action, type HostEvent, SETTINGS, type Step, THROW_AWAY } from './plan.ts'
import { listOffers, listRemedies } from './recovery.ts'
import { holdUpdate, listShipped, PUBLIC, SETUP, THEME } from './release-files.ts'
import type { Site } from './site.ts'
import { TAGS, Tags } from './tags.ts'

const APP = readFileSync(join(import.meta.dirname, 'app.pl'), 'utf8')
const SERVE = 'exec perl app.pl serve'
const MIGRATE = 'perl app.pl migrate'
/** With `auto-keep`, no deployment may leave the files in these places behind. */
const CLEAR_DATA = ['uploads', 'data', 'var/db']
const ARCHIVE_BYTES_MAX = 2 ** 24
const CHOICES_MAX = 5
const LOAD = { clients: 2, writesMax: 8, everyMs: 250 }
/** Twenty tokens start at once after a reboot, and other groups may share the cores. */
const SERVING_MS_MAX = 180_000
const FINDING = { msMax: 60_000, everyMs: 2_000 }
/** About so many changes to files make a first keeping: with links, and with a fixed directory. */
const MOVE_CHANGES = [40, 75] as const

/** Does to one token what its plan says, and lets the oracle check each step. */
export class Owner {
  readonly site: Site
  readonly #oracle: Oracle
  readonly #tags: Tags
  readonly #token: string
  readonly #snapshot: string
  /** A migration does not end while this file exists. */
  readonly #hold: string
  /** The writes into new directories that the present step has made. */
  readonly #firsts: Write[] = []
  #writes = 0
  #albums = 0
  #deployMs = 0
  #interrupted: Promise<unknown> | undefined
  #endHold: (() => void) | undefined
  #isDiskFull = false

  readonly #actions: Record<Action, (step: Step) => Promise<unknown>> = {
    write: step => this.#write(step),
    'task write': step => this.#writeInTask(step),
    'tar in': step => this.#unpack(step),
    'tar out': step => this.#pack(step),
    deploy: () => this.#deployAndCheck(),
    'change a file of the release': step => this.#changeShipped(step),
    'deploy under load': () => this.#deployUnderLoad(),
    'failing deploy': () => this.#deployBroken(),
    rollback: step => this.#rollBack(step),
    keep: ({ place }) => this.site.waiter(['data', 'keep', this.#token, place]),
    kill: () => this.#expect(['kill', this.#token, '--force']),
    snapshot: () => this.#takeSnapshot(),
    restore: () => this.#restore(),
    'restore during a migration': () => this.#restoreDuringMigration(),
    follow: () => this.#followAdvice(),
    recover: () => this.#recoverAll(),
    'overlapping commands': step => this.#overlap(step),
    'first write': step => this.#writeDuringCommand(step),
    'crash in a move': step => this.#crashInMove(step),
    tag: () => this.#tags.set('v1', this.#oracle.code, ['tag', 'set', this.#token, 'v1']),
    trial: () => this.#deployTrial(),
    'use tags': ({ coin }) => this.#tags.use(() => this.#makeWrite(coin ? PUBLIC : 'uploads')),
  }

  constructor(site: Site) {
    this.site = site
    this.#oracle = new Oracle(site)
    this.#tags = new Tags(site, this.#oracle)
    this.#token = site.token
    this.#snapshot = join(site.directory, 'snapshot')
    this.#hold = join(site.directory, 'hold')
  }

  async install(): Promise<void> {
    const { isNew, isShared, keep, keepsPublicEarly, migration, hasHiddenDirectory, hosts } = this.site.plan
    this.site.begin('install')
    this.site.note(JSON.stringify({ isNew, isShared, keep, migration, hasHiddenDirectory, hosts }))
    if (!isNew) await this.site.callApi('POST', '/token', '{"cmd": "true", "auto-keep": false}')
    this.#oracle.settings = { keep }
    await this.#deployAndCheck()
    await this.#takeSnapshot()
    if (!keepsPublicEarly) return
    await this.take({ action: 'write', place: PUBLIC, coin: true })
    await this.take({ action: 'deploy', place: PUBLIC, coin: true })
  }

  async take(step: Step): Promise<void> {
    this.site.begin(step.action)
    await this.#actions[step.action](step)
    await this.#check()
    await this.#requireFirsts()
  }

  async prepareFor(event: HostEvent): Promise<void> {
    if (event === 'new host') await this.finish()
    this.site.begin(event)
    if (event === this.site.plan.interruption && event !== 'new host' && event !== 'full disk')
      await this.#beginMigration()
    if (event === 'nearly full disk') await this.site.callApplication('fill', [`${await this.#writeFirst()}/film`])
    const moment = this.site.plan.moveInterruptions[event]
    if (this.#interrupted === undefined && moment !== undefined) await this.#beginMove(moment)
    if (this.#interrupted === undefined && this.site.plan.updateInterruptions.includes(event)) await this.#beginUpdate()
  }

  async actOn(event: 'full disk' | 'nearly full disk'): Promise<void> {
    const step = { ...this.site.plan.onFullDisk, ...(event === 'nearly full disk' && { action: 'deploy' as const }) }
    this.#oracle.expectFullDisk()
    this.#isDiskFull = true
    await this.#actions[step.action](step)
    this.#isDiskFull = false
  }

  async resumeAfter(event: HostEvent): Promise<void> {
    const changesVersion = this.#interrupted !== undefined || event === 'new host' || event.endsWith('full disk')
    const besideCode = changesVersion ? [] : this.#listOnEachHost().filter(({ place }) => place !== 'HOME')
    this.#endHold?.()
    await this.#endMigration()
    if (event === 'new host') {
      this.#oracle.expectNewHost()
      // On a host that has missed the step, instances run a release line themselves. It must be safe to repeat.
      if (this.site.plan.migration === 'line') this.site.addToJournal('repeatable')
      await this.site.waiter(['data', 'assign', this.#token, '--node', 'node-1'])
    }
    await this.#check()
    const gone = besideCode.filter(write => !this.#oracle.readable.includes(write))
    if (gone.length > 0) this.site.fault(`A ${event} has taken files from the serving version: ${describe(gone)}`)
    await this.#requireFirsts()
  }

  /** With two hosts, the next instance or task may run on the one that lacks an unkept file. */
  #listOnEachHost(): readonly Write[] {
    return this.#oracle.readable.filter(({ place }) => this.site.plan.hosts === 1 || this.#oracle.keeps(place))
  }

  #listCarried(): readonly Write[] {
    const isData = (place: string): boolean => CLEAR_DATA.includes(place) || place.startsWith('album')
    return this.#oracle.readable.filter(({ place }) => this.#oracle.keeps(place) || isData(place))
  }

  /** Proves that everything comes back which Waiter has only named so far. */
  async finish(): Promise<void> {
    this.site.begin('recover')
    await this.#recoverAll()
  }

  /** Runs a command that only a full disk may fail. */
  async #expect(words: readonly string[], input?: Buffer) {
    const result = await this.site.waiter(words, input)
    if (result.code !== 0 && !this.#isDiskFull) this.site.fault(`waiter ${words[0]} failed: ${result.stderr.trim()}`)
    return result
  }

  #runTask({ coin }: Step, command: string, input?: Buffer) {
    return this.#expect(['run', this.#token, ...(coin ? ['--beside'] : []), '--', command], input)
  }

  #makeWrite(wanted: string): Write {
    const place = wanted === 'WAITER_DATA' && !this.#oracle.keeps(wanted) ? 'uploads' : wanted
    const text = `w${++this.#writes}x`
    return { place, path: place === SETTINGS ? place : `${place}/${text}`, text }
  }

  async #changeShipped(step: Step): Promise<void> {
    this.#oracle.touch(step.coin ? THEME : SETUP)
    if (step.coin) return await this.#write(step, { ...this.#makeWrite(PUBLIC), path: THEME })
    if ((await this.site.callApplication('delete', [SETUP])).text === '1') this.#oracle.acknowledgeDeletion()
  }

  async #write({ place }: Pick<Step, 'place'>, write = this.#makeWrite(place)): Promise<void> {
    const { text } = await this.site.callApplication('write', [write.path, write.text])
    this.site.note(`${describe([write])}: ${text}`)
    if (text === 'written') this.#oracle.acknowledge(write)
    else if (!this.#isDiskFull) this.site.fault(`The application cannot write to ${place}.`)
  }

  async #writeInTask(step: Step): Promise<void> {
    const write = this.#makeWrite(step.place)
    const { code } = await this.#runTask(step, `perl app.pl write ${write.path} ${write.text}`)
    if (code === 0) this.#oracle.acknowledge(write)
  }

  /** The archive has an entry for the directory, so tar replaces a link of that name. */
  async #unpack(step: Step): Promise<void> {
    const write = this.#makeWrite(step.place === 'var/db' ? step.place : 'uploads')
    const folder = join(this.site.directory, write.text)
    writeFiles(folder, { [write.path]: write.text })
    const archive = execFileSync('tar', ['-C', folder, '--mtime=2020-01-01', '-c', write.place])
    if ((await this.#runTask(step, 'tar xf -', archive)).code === 0) this.#oracle.acknowledge(write)
  }

  async #pack(step: Step): Promise<void> {
    const wanted = this.#listOnEachHost().filter(
      ({ place }) => place !== 'HOME' && place !== 'WAITER_DATA' && !this.#oracle.hasDropped(place),
    )
    const places = [...new Set(wanted.map(({ place }) => place))].join(' ')
    // Without a fixed directory, kept paths are links, and the manual asks for -h.
    const { stdout } = await this.#runTask(step, `tar c${this.#oracle.isOrdinary ? '' : 'h'}f - code ${places}`)
    const content = execFileSync('tar', ['-xO'], { input: stdout, maxBuffer: ARCHIVE_BYTES_MAX })
    const lacking = wanted.filter(({ text }) => !content.includes(text))
    if (lacking.length > 0) this.site.fault(`The archive lacks files: ${describe(lacking)}`)
  }

  /** Writes the next code, and returns the command that deploys it. Without `auto-keep`, the file must repeat `keep`. */
  #prepareDeployment(): readonly string[] {
    const { directory, plan } = this.site
    const { keep = [] } = plan.isNew ? plan : this.#oracle.settings
    const code = String(++this.#oracle.codes)
    rmSync(join(directory, 'app', PUBLIC), { recursive: true, force: true })
    writeFiles(join(directory, 'app'), {
      'app.pl': APP,
      code,
      ...listShipped(code),
      Procfile: `web: ${SERVE}\n`,
      'waiter-app.yaml': {
        env: { WITNESS: directory, SINGLE: plan.isNew && keep.length === 0 ? 'no' : 'yes' },
        'withdraw-bad-versions': plan.withdraws,
        ...(plan.isNew && keep.length === 0 && { 'migrate-under-tags': TAGS }),
        'min-instances': plan.isShared ? 2 : 1,
        'max-instances': plan.isShared ? 3 : 1,
        ...(plan.migration === 'line' && { cmd: embedReleaseLine(MIGRATE, SERVE), 'grace-period-secs': 120 }),
        ...(plan.migration === 'key' && { 'release-cmd': MIGRATE }),
        ...(keep.length > 0 && { keep, 'single-instance': true }),
      },
    })
    return ['deploy', join(directory, 'app'), '--name', this.#token, '--watch-secs', '0']
  }

  async #deployAndCheck(): Promise<void> {
    let before: readonly Write[] = []
    const { code, text } = await this.#deploy(() => {
      before = this.#listCarried()
    })
    if (code !== 0 && !this.#isDiskFull) this.site.fault(`waiter deploy failed: ${text.trim()}`)
    if (code !== 0 || this.#isDiskFull) return
    await this.#check()
    if (this.#oracle.code !== String(this.#oracle.codes))
      this.site.fault(`Code ${this.#oracle.codes} is deployed, but does not serve.`)
    this.#requireCarried(before)
  }

  /** Clients write to the kept paths while the versions change. */
  async #deployUnderLoad(): Promise<void> {
    const places = [PUBLIC, 'uploads', 'var/db'].filter(place => this.#oracle.keeps(place))
    let isDone = places.length === 0
    const writeOften = async (client: number): Promise<void> => {
      for (let count = 0; count < LOAD.writesMax && !isDone; count++) {
        await this.#write({ place: places[(client + count) % places.length]! })
        await delay(LOAD.everyMs)
      }
    }
    const deployed = this.#deploy().finally(() => (isDone = true))
    const [{ code, text }] = await Promise.all([
      deployed,
      ...Array.from({ length: LOAD.clients }, (_, at) => writeOften(at)),
    ])
    if (code !== 0) this.site.fault(`waiter deploy failed: ${text.trim()}`)
  }

  /** A trial takes no `--watch-secs`. */
  #deployTrial(): Promise<void> {
    const words = [...this.#prepareDeployment().slice(0, -2), '--tag', 'next', '--release-step']
    return this.#tags.set('next', String(this.#oracle.codes), words)
  }

  /** Writes into a directory that has never had a file. A request that meets a command may fail, and then promises nothing. */
  async #writeFirst(count = 1): Promise<string> {
    const place = `album${++this.#albums}`
    // If two hosts have data, Waiter leaves the choice to the owner, and only names the files.
    const { hosts, isShared } = this.site.plan
    const mayBeOnBoth = hosts > 1 && isShared && !this.#oracle.keeps('WAITER_DATA')
    for (let done = 0; done < count; done++) {
      if (done > 0) await delay(LOAD.everyMs)
      const write = this.#makeWrite(place)
      const { text } = await this.site.callApplication('write', [write.path, write.text])
      this.site.note(`${describe([write])}: ${text}`)
      if (text !== 'written') continue
      this.#oracle.acknowledge(write)
      if (!mayBeOnBoth) this.#firsts.push(write)
    }
    return place
  }

  /** The host may find the files only when their instance has ended, and then starts the new version again. */
  async #requireFirsts(): Promise<void> {
    const oracle = this.#oracle
    const firsts = this.#firsts.splice(0)
    const listLeft = () =>
      firsts.filter(write => oracle.missing.has(write) && (this.site.plan.isNew || oracle.keeps(write.place)))
    for (const untilMs = Date.now() + FINDING.msMax; listLeft().length > 0 && Date.now() < untilMs;) {
      await delay(FINDING.everyMs)
      await this.#check()
    }
    if (listLeft().length > 0) this.site.fault(`First writes are left behind: ${describe(listLeft())}`)
  }

  /** Waiter may refuse the rival command, because another one may have changed the token. */
  async #runRival({ rival }: Step): Promise<unknown> {
    const { site } = this
    if (rival === 'kill') return await site.waiter(['kill', this.#token, '--force'])
    if (rival === 'update') return await site.waiter(['update', this.#token, '--mem', String(128 + this.#albums)])
    if (rival === 'rollback') {
      const [target] = await this.#listEarlierVersions()
      return target && (await site.waiter(['rollback', this.#token, '--to', target.etag]))
    }
    const [, folder = '', ...flags] = this.#prepareDeployment()
    const copy = `${folder}-${this.#oracle.codes}`
    cpSync(folder, copy, { recursive: true })
    return await site.waiter(['deploy', copy, ...flags])
  }

  async #overlap(step: Step): Promise<void> {
    let before = this.#listCarried()
    await this.#writeFirst()
    // A deployment may stop for a choice, with which the owner gives a copy up.
    const forgetGivenUp = (): void => {
      before = before.filter(write => !this.#oracle.missing.has(write))
    }
    const [first, second] = [() => this.#runRival(step), () => this.#deploy(forgetGivenUp)]
    const lateMs = step.coin ? 0 : step.moment! * this.#deployMs
    await Promise.all(
      step.rival === 'deploy' ? [first(), delay(lateMs).then(second)] : [second(), delay(lateMs).then(first)],
    )
    await this.#check()
    this.#requireCarried(before)
  }

  /** Only a deployment waits for its version, so the moment is a part of the time that the last one took. */
  async #writeDuringCommand(step: Step): Promise<void> {
    const command = step.rival === 'deploy' ? this.#deploy() : this.#runRival(step)
    const lateMs = step.moment! * this.#deployMs * (step.rival === 'deploy' ? 1 : 0.5)
    await Promise.all([command, delay(lateMs).then(() => this.#writeFirst(3))])
  }

  /** Has a new directory kept, and returns when the worker that moves it has come to the drawn change. */
  async #beginMove(moment: number): Promise<void> {
    const place = await this.#writeFirst()
    const crash = planCrash(this.site, 1 + Math.floor(moment * MOVE_CHANGES[this.site.plan.hasHiddenDirectory ? 0 : 1]))
    const keep = async (): Promise<void> => {
      await this.site.waiter(['data', 'keep', this.#token, place])
      await this.site.waiter(['ping', this.#token, '--timeout', '30'])
    }
    this.#endHold = crash.end
    this.#interrupted = (this.site.plan.isNew ? this.#deploy() : keep()).catch(error => this.site.fault(error.message))
    await crash.reach(this.#interrupted)
  }

  async #crashInMove({ moment }: Step): Promise<void> {
    await this.#beginMove(moment!)
    this.#endHold?.()
    await this.#interrupted
    this.#interrupted = undefined
  }

  /** The earlier version must go on with its own files. Then the cause goes away, and the new one serves. */
  async #deployBroken(): Promise<void> {
    const { directory, plan } = this.site
    if (!plan.withdraws && !plan.isShared) return await this.#deployAndCheck()
    const keep = JSON.stringify(this.#oracle.settings.keep)
    writeFileSync(join(directory, 'broken'), String(this.#oracle.codes + 1))
    if ((await this.#deploy()).code === 0) this.site.fault('A version that cannot start was deployed.')
    // A version that first keeps a path has stopped the earlier one, and only a withdrawal starts that again.
    if (plan.withdraws || keep === JSON.stringify((await this.site.callApi<Settings>('GET', '/token')).keep)) {
      await this.#oracle.checkRelease()
      this.site.count('failed versions')
    }
    rmSync(join(directory, 'broken'))
  }

  async #beginUpdate(): Promise<void> {
    if (!this.#oracle.followsPublic) return
    const { isHeld, end } = await holdUpdate(this.#oracle.workingDirectory)
    this.#endHold = end
    this.#interrupted = this.#deploy().catch(error => this.site.fault(error.message))
    if (await Promise.race([isHeld.then(() => true), this.#interrupted.then(() => false)]))
      this.site.count('interrupted updates of files')
  }

  /** Deploys the next code. If `auto-keep` stops the deployment for a choice, the owner takes the first one. */
  async #deploy(beforeTry?: () => void) {
    const words = this.#prepareDeployment()
    for (let tries = 1; ; tries++) {
      beforeTry?.()
      const beganMs = Date.now()
      const result = await this.site.waiter(words)
      if (this.#interrupted === undefined) this.#deployMs = Math.min(Date.now() - beganMs, FINDING.msMax)
      const choice = /would start without data.*?waiter (data keep [^#\n]+)/s.exec(result.text)?.[1]
      if (result.text.includes('From this version on')) this.site.count('automatic keeps')
      if (choice === undefined || this.#isDiskFull || tries > CHOICES_MAX) return result
      this.site.count('stopped deployments')
      await this.#follow(choice.trim())
      await this.#check()
    }
  }

  #requireCarried(before: readonly Write[]): void {
    const { isNew } = this.site.plan
    if (isNew !== (this.#oracle.settings['auto-keep'] === true))
      this.site.fault('Exactly the new tokens must have auto-keep.')
    const left = before.filter(write => this.#oracle.missing.has(write))
    if (isNew && left.length > 0) this.site.fault(`Files are left behind despite auto-keep: ${describe(left)}`)
  }

  /** A token that existed before its first deployment has a first version without code. */
  async #listEarlierVersions(): Promise<readonly HistoryEntry[]> {
    const [, ...earlier] = await this.site.callApi<HistoryEntry[]>('GET', '/token-versions')
    return earlier.filter(({ version }) => version !== null)
  }

  async #rollBack({ coin }: Step): Promise<void> {
    const target = (await this.#listEarlierVersions()).at(coin ? 0 : -1)
    if (target === undefined) return
    const kept = this.#oracle.readable.filter(({ place }) => this.#oracle.keeps(place))
    await this.#expect(['rollback', this.#token, '--to', target.etag])
    if (this.#isDiskFull) return
    await this.#check()
    this.#requireCarried(kept)
  }

  async #beginMigration(): Promise<void> {
    if (this.site.plan.migration === 'none') return
    // The file names the code, or it would also hold an earlier migration that has not seen it go.
    writeFileSync(this.#hold, String(this.#oracle.codes + 1))
    this.#interrupted = this.#deploy().catch(error => this.site.fault(error.message))
    const line = `begin ${this.#oracle.codes}`
    await eventually(
      () => this.site.readJournal().includes(line) || undefined,
      `the migration of code ${this.#oracle.codes}`,
      { timeoutMs: SERVING_MS_MAX },
    )
    this.site.count('interrupted migrations')
  }

  /** First asks for an instance for a while, so that one starts beside the migration if Waiter allows that. */
  async #endMigration(): Promise<void> {
    if (this.#interrupted === undefined) return
    await this.site.waiter(['ping', this.#token, '--timeout', '2'])
    rmSync(this.#hold, { force: true })
    await this.#interrupted
    this.#interrupted = undefined
  }

  async #takeSnapshot(): Promise<void> {
    rmSync(this.#snapshot, { force: true })
    await this.#expect(['cluster', 'snapshot', '--releases', join(this.site.directory, 'releases'), this.#snapshot])
  }

  async #restore(): Promise<void> {
    await this.#expect(['cluster', 'restore', '--token', this.#token, this.#snapshot])
  }

  async #restoreDuringMigration(): Promise<void> {
    await this.#beginMigration()
    await this.#restore()
    await this.#endMigration()
  }

  async #followAdvice(): Promise<void> {
    await this.site.callApi('POST', '/temporary-files')
    const { text } = await this.site.waiter(['status', this.#token])
    const hasDatabase = this.#oracle.readable.some(({ place }) => place === '.tmp')
    if (hasDatabase && !this.#oracle.keeps('.tmp') && !text.includes('.tmp'))
      this.site.fault('The status does not warn of the database in .tmp.')
    for (const command of listRemedies(text)) {
      await this.#follow(command)
      await this.#check()
    }
  }

  async #follow(command: string): Promise<string> {
    const words = command.replace('COPY', 'newest').split(' ')
    this.site.count('followed commands')
    if (/ \.(release-|waiter)/.test(command)) this.site.fault(`Waiter advises keeping its own files: ${command}`)
    // No host can take its first copy from another one.
    if (words.includes('--from') && this.site.plan.hosts > 1) this.#firsts.length = 0
    if (words[0] === 'retry') this.site.addToJournal('retry')
    if (words[1] === 'recover' && words.length > 3) this.#oracle.expectReplacement()
    const { code, text } = await this.site.waiter(words)
    if (code !== 0 && listRemedies(text).length === 0)
      this.site.fault(`The printed command fails: ${command}: ${text.trim()}`)
    return text
  }

  /** Waiter offers a download for files that it cannot put back. Returns the missing writes that the archive has. */
  async #download(command: string): Promise<readonly Write[]> {
    const file = join(this.site.directory, 'files.tar')
    rmSync(file, { force: true })
    await this.#expect([...command.split(' '), '--to', file])
    this.site.count('downloads')
    const content = execFileSync('tar', ['-xOf', file], { maxBuffer: ARCHIVE_BYTES_MAX })
    return [...this.#oracle.missing].filter(({ text }) => content.includes(text))
  }

  /** Brings one offer after the other back, until the application has read each missing write. */
  async #recoverAll(): Promise<void> {
    const oracle = this.#oracle
    const seen: string[] = []
    const tried = new Set<string>()
    for (let unseen = oracle.missing; unseen.size > 0; unseen = unseen.intersection(oracle.missing)) {
      const paths = Array.from(unseen, ({ path }) => path)
      const offers = await listOffers(this.site, paths, tried)
      // Each recovery may add an offer with what it has replaced, so those that were seen first come first.
      seen.push(...offers.map(({ command }) => command))
      const [offer] = offers
        .filter(({ isDropped }) => !isDropped)
        .sort((a, b) => seen.indexOf(a.command) - seen.indexOf(b.command))
      if (offer === undefined || tried.size > 2 * this.#writes) {
        const mayBeGone = ({ place, path }: Write): boolean =>
          place === THROW_AWAY && offers.some(({ isDropped, names }) => isDropped && names(path))
        const lost = [...unseen].filter(write => !mayBeGone(write))
        if (lost.length > 0) this.site.fault(`Files were named, but do not come back: ${describe(lost)}`)
        else this.site.count('drops of throw-away files')
        return oracle.forget(unseen)
      }
      tried.add(offer.key)
      this.site.count('recoveries')
      const said = await this.#follow(offer.command)
      await this.#check()
      if (said.includes(' --to')) oracle.forget(await this.#download(offer.command))
    }
  }

  /** Waits until the latest version serves, follows Waiter's advice if it does not, and then asks the oracle. */
  async #check(): Promise<void> {
    const followed = new Set<string>()
    let said = ''
    const isServing = async (): Promise<true | undefined> => {
      const report = await this.site.callApi<DeploymentReport>('POST', '/token-deploy')
      const { state, reason, advice, instances } = report
      if ((state === 'serving' || state === 'probation') && instances > 0) return true
      said = `${state}: ${reason} ${advice ?? ''}`
      // `waiter deploy` prints this command in these two cases.
      const needsRetry = state === 'withdrawn' || report['release-step']?.state === 'failed'
      const [remedy] = listRemedies(needsRetry ? `${said}\nwaiter retry ${this.#token}` : said)
      if (remedy === undefined || followed.has(said)) return undefined
      followed.add(said)
      this.site.note(said)
      await this.#follow(remedy)
      return undefined
    }
    await eventually(isServing, 'the latest version', { everyMs: 400, timeoutMs: SERVING_MS_MAX }).catch(error => {
      throw new Error(`The latest version does not serve. ${said || error.cause}`)
    })
    await this.#oracle.check()
  }
}
