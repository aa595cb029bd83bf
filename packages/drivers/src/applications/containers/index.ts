/** What a host does for applications in containers: builds of images, tasks and kept files. */
export { openImageBuilds } from './builds/open-image-builds.ts'
export { ContainerFiles } from './kept/container-files.ts'
export { KeptMountsStep } from './kept/kept-mounts-step.ts'
export { ContainerTasks } from './tasks/container-tasks.ts'
