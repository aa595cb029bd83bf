// Stand-ins for the official images of languages, which the cluster cannot pull.
import { cpSync, globSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { copyProgram, createLayer } from '../../support/namespaces/layers.ts'
import { REGISTRY } from '../layout.ts'
import { pushImage } from './registry.ts'
import { IMAGES } from './test-images.ts'

/** `values.yaml` names it as `release-image`. */
const NODE_IMAGE = `${REGISTRY}/node:26`

/** Waiter's own image is a minimal Debian with Node and npm. */
export async function pushNodeImage(): Promise<string> {
  await pushImage(NODE_IMAGE, { from: IMAGES.waiter, config: { User: '0', Entrypoint: [], Cmd: [], WorkingDir: '/' } })
  return NODE_IMAGE
}

const PACKAGES = '{[dD]jango,asgiref,sqlparse,pytz,gunicorn,psycopg2,pkg_resources,setuptools}*'
const PYTHON_FILES = [
  '/usr/bin/gunicorn',
  '/usr/lib/python3.*',
  `/usr/lib/python3/dist-packages/${PACKAGES}`,
  '/usr/share/python-wheels',
  '/usr/share/zoneinfo',
]

/** Adds this machine's Python, Django, gunicorn and psycopg2, so that pip finds all that it is asked for. */
export async function pushPythonImage(): Promise<string> {
  const image = `${REGISTRY}/python:3`
  const layer = await createLayer(async root => {
    // In Debian, these are links into /usr. A layer must not replace them.
    const links = ['lib', 'lib64']
    for (const name of links) {
      mkdirSync(join(root, 'usr', name), { recursive: true })
      symlinkSync(`usr/${name}`, join(root, name))
    }
    await copyProgram('/usr/bin/python3', root, 'usr/bin/python3')
    const filter = (path: string): boolean =>
      !/\/(?:locale\/(?!en\b)[a-z]{2,3}(?:_\w+)?|config-3[^/]*|sitecustomize.py)$/.test(path)
    for (const path of globSync(PYTHON_FILES))
      cpSync(path, join(root, path), { recursive: true, verbatimSymlinks: true, preserveTimestamps: true, filter })
    for (const path of globSync('usr/lib/python3*/**/*.so', { cwd: root })) await copyProgram(`/${path}`, root, path)
  })
  return `${image}@${await pushImage(image, { from: await pushNodeImage(), layers: [layer] })}`
}
