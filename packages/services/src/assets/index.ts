/** Which files of earlier versions stay available to open pages (docs/reference/versions.md#open-pages). */
export { type AssetVersion, listAssetVersions } from '../versions/asset-versions.ts'
export { type Asset, readAssetPath } from './asset-path.ts'
export { findSite, placeFile, type Site } from './public-files.ts'
