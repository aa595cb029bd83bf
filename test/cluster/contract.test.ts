import t from 'tap'
import { realContract } from '../platforms/kubernetes/real-contract.ts'
import { TestNamespace } from '../platforms/kubernetes/test-namespace.ts'
import { IMAGES } from './fixture.ts'

const namespace = new TestNamespace()
t.teardown(() => namespace[Symbol.dispose]())
for (const { title, run } of realContract(namespace, IMAGES.shell)) t.test(title, t => t.resolves(run()))
