/** How often the init container tries a download that fails for a reason that may pass. The pauses add up to 7 s. */
export const DOWNLOAD_ATTEMPTS_MAX = 4
/** How long a download may stay silent. A control node may have to get the archive from another host first. */
export const DOWNLOAD_SILENCE_SECS = 120

/**
 * The program of the init container, for `node -e`. It downloads `$WAITER_RELEASE_URL`, checks the hash, and unpacks the
 * archive into the directory `release`. Its output becomes the deployment error, so it must not print the URL's password.
 */
export const DOWNLOAD_SCRIPT: string = String.raw`
const fs = require('node:fs')
const { spawnSync } = require('node:child_process')
const { pipeline } = require('node:stream/promises')
const url = new URL(process.env.WAITER_RELEASE_URL)
const id = process.env.WAITER_RELEASE
const ARCHIVE = 'release.tar.gz'

async function download() {
  const response = await new Promise((resolve, reject) => {
    const options = { agent: false, timeout: ${DOWNLOAD_SILENCE_SECS * 1000}, headers: { accept: 'application/json' } }
    const request = require('node:' + url.protocol.slice(0, -1)).get(url, options, resolve)
    request.on('error', reject).on('timeout', () => request.destroy(new Error('it was silent for ${DOWNLOAD_SILENCE_SECS} s')))
  })
  if (response.statusCode !== 200) {
    let text = ''
    for await (const piece of response) if ((text += piece).length > 4096) break
    const reason = /"message": ?"([^"]{1,300})"/.exec(text)?.[1] ?? response.statusMessage
    const isFinal = response.statusCode < 500 && response.statusCode !== 429
    throw Object.assign(new Error('it answered ' + response.statusCode + ': ' + reason), { isFinal })
  }
  const hash = require('node:crypto').createHash('sha256')
  const hashing = async function* (pieces) {
    for await (const piece of pieces) {
      hash.update(piece)
      yield piece
    }
  }
  await pipeline(response, hashing, fs.createWriteStream(ARCHIVE))
  if ('sha256:' + hash.digest('hex') !== id) throw Object.assign(new Error('the bytes have another hash'), { isFinal: true })
}

function fail(message) {
  fs.writeSync(2, message + '\n')
  process.exit(1)
}

function run(program, ...args) {
  const { status, error, stderr } = spawnSync(program, args, { encoding: 'utf8' })
  if (status !== 0) fail('Cannot unpack the release: ' + (error?.message ?? (stderr.trim().slice(-500) || program + ' was killed')))
}

async function main() {
  for (let attempt = 1; ; attempt++) {
    const error = await download().catch(error => error)
    if (error === undefined) break
    if (error.isFinal || attempt === ${DOWNLOAD_ATTEMPTS_MAX})
      fail('Cannot download the release from ' + url.origin + ': ' + (error.message || error.code))
    await new Promise(resolve => setTimeout(resolve, 500 * 2 ** attempt))
  }
  // An earlier run of this container may have left a part of the files.
  run('rm', '-rf', 'release')
  fs.mkdirSync('release')
  run('tar', '-xzmof', ARCHIVE, '-C', 'release')
  // The user of the service's image is unknown, and must be able to write here.
  run('chmod', '-R', 'a+rwX', 'release')
  fs.rmSync(ARCHIVE)
}

// Kubernetes runs init containers again if it recreates the pod's sandbox. The service's files then stay as they are.
if (!fs.existsSync('ready')) main().then(() => fs.writeFileSync('ready', ''), error => fail('Cannot unpack the release: ' + error.message))
`

/**
 * Follows `DOWNLOAD_SCRIPT`, and copies the init container's Node and npm into the directory `node`. A failure is only
 * printed, because the other image may have its own Node. Node needs libatomic, which slim images lack.
 */
export const COPY_NODE_SCRIPT: string = `
if (!fs.existsSync('ready')) try {
  fs.rmSync('node', { recursive: true, force: true })
  fs.cpSync(process.execPath, 'node/bin/node')
  const [atomic] = /\\/\\S*libatomic\\.so\\S*/.exec(fs.readFileSync('/proc/self/maps', 'utf8')) ?? []
  if (atomic) fs.cpSync(atomic, 'node/lib/libatomic.so.1')
  const npm = 'lib/node_modules/npm'
  fs.cpSync(require('node:path').resolve(process.execPath, '../..', npm), 'node/' + npm, { recursive: true })
  for (const name of ['npm', 'npx']) fs.symlinkSync('../' + npm + '/bin/' + name + '-cli.js', 'node/bin/' + name)
} catch (error) {
  console.error('Cannot copy Node and npm: ' + error.message)
}
`
