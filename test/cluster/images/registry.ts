import * as registry from '../../support/namespaces/registry.ts'
import { REGISTRY } from '../layout.ts'

const OF_CLUSTER = { name: REGISTRY, url: 'http://127.0.0.1' }

export const pushImage = registry.pushImage.bind(undefined, OF_CLUSTER)
export const pushFolder = registry.pushFolder.bind(undefined, OF_CLUSTER)
