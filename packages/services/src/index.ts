/**
 * Everything that can be known about services and tokens without I/O: what a description may say, which service a
 * request means, what a token write changes, and why something is refused.
 *
 * Contract: pure functions over plain data with wire (kebab-case) names. Time, users, stored tokens and configuration
 * come in as parameters; refusals go out as `Result` errors whose messages are written for users. Input that came from
 * outside is `unknown` or a header until it has been validated here, and nowhere else. Nothing here stores, logs, waits
 * or authenticates, and nothing decides which instance answers.
 *
 * README.md describes the folders, and SPEC.md numbers the rules.
 */
export { findCookie, findCookies, readAuthCookie, writeAuthCookie } from './access/auth-cookie.ts'
export { type AuthorizationMode, chooseAuthorizationMode } from './access/authorization-mode.ts'
export { chooseStarter } from './access/choose-starter.ts'
export {
  type ConsentContent,
  type ConsentGrant,
  findConsentProblem,
  isConsentGiven,
  readConsent,
  writeConsent,
} from './access/consent.ts'
export {
  allowsFormPost,
  type CorsPolicy,
  type CorsRequest,
  type CorsVerdict,
  judgeCors,
  preflightHeaders,
  ruleFor,
} from './access/cors.ts'
export { admitsOthers, explainExposure, hasFindings } from './access/deploy-findings.ts'
export { patternOfDomains } from './access/domain-pattern.ts'
export { mayOperate } from './access/editor-access.ts'
export {
  createSimpleEntitlements,
  createUserNames,
  domainOf,
  type Entitlements,
  subjectOfServices,
} from './access/entitlements.ts'
export { envOwnersOf, mayInspect } from './access/env-access.ts'
export {
  type Credential,
  type HostKind,
  isFromBrowser,
  isUntrustedPage,
  judgeNaming,
  type Naming,
  type Sender,
} from './access/host-access.ts'
export { isInternalName, mayPingInternal, namesInternalService } from './access/internal-service.ts'
export { decideKeepAlive } from './access/keep-alive.ts'
export {
  isPermitted,
  mayChangeToken,
  PERMISSIONS,
  type PermissionName,
  ROLES,
  type Role,
  roleTowards,
  roleTowardsToken,
} from './access/permissions.ts'
export { isOfFormerOwner, mayReadVersion, mayServeInPlaceOf } from './access/version-access.ts'
export { HIDDEN, hideEnv } from './access/visible-env.ts'
export { wouldPublish } from './access/would-publish.ts'
export type {
  BuildEvent,
  BuildOrder,
  BuildResult,
  DockerfileOrder,
  EngineOrder,
  HostOrder,
  PodBuildOrder,
  PullOrder,
} from './carried/build-order.ts'
export { type DataClaim, dataClaimOf, findDataProblem } from './carried/data/data-claim.ts'
export {
  DATA_DIRECTORIES_PER_OWNER_MAX,
  DATA_PROBLEMS,
  type DataProblem,
  describeKeptData,
} from './carried/data/data-problems.ts'
export {
  DATA_FOLDER,
  type DataRecord,
  DOTLESS_FOLDER,
  DOTLESS_MARK,
  dataKeyOf,
  dataPathOf,
  isProvisional,
  isVolumeClaimName,
  nameDataDirectory,
  nameVolumeClaim,
  nameVolumePlace,
  parseDataRecord,
  readVolumePlace,
} from './carried/data/data-record.ts'
export { findLanguage, LANGUAGES, type Language, needsNodeBeside } from './carried/language.ts'
export {
  DEFAULT_PYTHON,
  IMAGE_PYTHONS,
  RELEASE_IMAGE,
  SLIM_PYTHON_IMAGE,
  withBuildTools,
} from './carried/official-images.ts'
export type { CallOrder, CallRecord, EntryRecord, ScheduleRecord } from './carried/schedule-record.ts'
export {
  type OpenSecrets,
  SECRETS_REVISION_FIELD,
  type SecretSealer,
  type SecretsRecord,
  type SecretsRef,
  secretsRefOf,
} from './carried/secrets-record.ts'
export { isStepOpen, STEP_STATES, type StepRun } from './carried/step-run.ts'
export {
  isFollowed,
  type KeptFiles,
  type NotedTask,
  type ProofContainer,
  placeOnPlatform,
  platformOfPlace,
  type RunningTask,
  type StopLimit,
  type StoredTask,
  TASK_SIGNALS,
  type TaskCode,
  type TaskEnd,
  type TaskInput,
  type TaskOrder,
  type TaskOutput,
  type TaskQuery,
  type TaskReceipt,
  type TaskRef,
  type TaskReport,
  type TaskRequest,
  type TaskRoom,
  type TaskState,
  type TerminalSize,
} from './carried/task.ts'
export { type CapacityFinding, type LevelSource, limitOfCapacity } from './causes/capacity-finding.ts'
export { describeObstacle, type EndCause, type Obstacle, SYMPTOMS, type Symptom } from './causes/causes.ts'
export { createServicesConfig, type ServicesConfig, type TokenDefaults } from './config.ts'
export { isBypassService } from './description/bypass.ts'
export { containerPortsOf } from './description/container-ports.ts'
export { chooseDeployedDefaults, IMAGE_SERVER_DEFAULTS } from './description/deployed-defaults.ts'
export { DEPLOYMENT_MESSAGES, suggestGraceSecs } from './description/deployment-messages.ts'
export {
  computeEffectiveDescription,
  mergeDefaults,
  RELEASE_LINE_FILES,
  type ServiceOverrides,
} from './description/effective-description.ts'
export { GUESSED_AFFINITY, isAffinityGuessed } from './description/guessed-affinity.ts'
export {
  asksGrpcHealth,
  computeHealthCheckTarget,
  GRPC_HEALTH_PATH,
  healthCheckHost,
} from './description/health-check-target.ts'
export { computeInstanceEnvironment } from './description/instance-environment.ts'
export { type OverridesRecord, validateOverrides } from './description/overrides.ts'
export { describeOversize, findOversize } from './description/oversize.ts'
export { ordinaryIdOf, type PinnedVersion, pinnedVersionOf } from './description/pinned-version.ts'
export { inspectPodParameters } from './description/pod-parameters.ts'
export {
  CONFIG_TOKEN_VARIABLE,
  ENV_OWNER_VARIABLE,
  type PrivateIdentity,
  privateIdentityOf,
  SECRETS_ID_VARIABLE,
} from './description/private-service.ts'
export {
  chooseDefaultPolicy,
  chooseScaling,
  chooseUnsetPolicy,
  isParameterSet,
  type ScalingChoice,
  TUNED_LEVEL,
  WAITER_SCALING,
} from './description/scaling-choice.ts'
export { computeServiceId } from './description/service-id.ts'
export { isSingleInstance, stopsBeforeStart } from './description/single-instance.ts'
export { type HealthCheckFinding, LISTENED_PORTS_MAX, type StartFindings } from './description/start-findings.ts'
export {
  findStatusPage,
  isHealthCheckUrlChosen,
  judgeHealthStatus,
  noteStatusPage,
  type StatusPageRecord,
} from './description/status-page.ts'
export { type BusyCheck, busyCheckOf, sessionIdleSecsOf } from './description/stay-parameters.ts'
export type { SuspensionRecord } from './description/suspension.ts'
export { findMissingRequired } from './description/validate-description.ts'
export { type HostClaim, HostClaims } from './hosts/host-claims.ts'
export { type HostRoute, matchRoute } from './hosts/host-routes.ts'
export type { OwnedName } from './hosts/name-conflict.ts'
export { tokenUrls } from './hosts/token-urls.ts'
export { hasVersionHosts, versionUrls } from './hosts/version-urls.ts'
export {
  plannedSlotsOf,
  SESSION_COOKIE_PREFIX,
  sessionHeaderOf,
  slotsForNewSessions,
  slotsForSessions,
} from './keys/checks/affinity.ts'
export { COMMIT_ID, SUBJECT_CHARS_MAX } from './keys/checks/deploy-commit.ts'
export {
  domainKey,
  formatHostEntry,
  type HostEntry,
  hostEntriesOf,
  isWildcard,
  wildcardOf,
} from './keys/checks/host-entry.ts'
export { ENV_VALUE_BYTES_MAX, isEnvName, isReservedEnvName, listed } from './keys/checks/map-checks.ts'
export {
  checkNoWake,
  compileNoWake,
  type FixedAnswer,
  NO_WAKE_MS_MAX,
  type NoWakeMatcher,
  type NoWakeRule,
} from './keys/checks/no-wake.ts'
export {
  type CallEntry,
  checkSchedule,
  keyOfEntry,
  methodOf,
  type ScheduleEntry,
  timeoutMsOf,
  type WindowEntry,
  zoneOf,
} from './keys/checks/schedule-entry.ts'
export {
  bucketOf,
  bucketOfCount,
  isForNewest,
  readSplitCookie,
  splitCookieName,
  type TrafficSplit,
} from './keys/checks/traffic-split.ts'
export { plainAbout, schemaOfKeys } from './keys/key-schema.ts'
export { findKey, PARAMETERS, type ParameterName, SYSTEM_KEYS, TOKEN_KEYS, type TokenKey } from './keys/key-table.ts'
export { STREAM_CLOSE_SECS } from './keys/metadata-entries.ts'
export { LOAD_BALANCING } from './keys/parameter-entries.ts'
export { findExtraFieldProblem } from './keys/pods/extra-fields.ts'
export type { DataSource, PodFieldsConfig } from './keys/pods/pod-checks.ts'
export { APP_CONTAINER, cpuLimitOf, type PodTemplate, type TemplateContainer } from './keys/pods/pod-template.ts'
export { parseQuantity } from './keys/pods/quantity.ts'
export type { GrantKind } from './keys/pods/shapes.ts'
export {
  lacks,
  type MemberRelease,
  OLDEST_PEER_RELEASE,
  WAITER_RELEASES,
} from './keys/releases.ts'
export type { CountedCalls } from './model/counted-calls.ts'
export type {
  EffectiveDescription,
  ServiceDefinition,
  ServiceDescription,
  StatusPage,
} from './model/description.ts'
export type { Link, LinkClaim } from './model/link.ts'
export { type BackendProto, findParameter, type LoadBalancing } from './model/parameters.ts'
export { PLATFORM_KINDS } from './model/platform-kinds.ts'
export {
  keptWritesOf,
  type PreviousToken,
  previousOf,
  type SourceToken,
  type Tag,
  type TokenError,
  type TokenRecord,
  tagsOf,
  writesOf,
} from './model/token.ts'
export { OBJECT_SIZE_DEFAULTS, OBJECT_SPEC_KEYS } from './objects/spec-keys.ts'
export { BUILT_IMAGE, explainNoDockerfile, findEnginePlatform, findImagePlatform } from './platforms/built-image.ts'
export { CAPABILITIES, listUnsupported, PLATFORM_COMMANDS, PLATFORM_KEYS, worksOn } from './platforms/capabilities.ts'
export {
  explainForeignBuild,
  explainNoBuild,
  explainNoDownload,
  explainRefusedKey,
  HOW_TO_RUN_IMAGES,
  NEEDS_ROUTER_SERVICE,
} from './platforms/check-platform.ts'
export { findPlatform, findRemotePlace, kindOf } from './platforms/find-platform.ts'
export { explainNoSecrets, findSecretsProblems } from './platforms/secrets-problems.ts'
export { renderTokenHistory, TOKEN_HISTORY_LENGTH_DEFAULT } from './reads/token-history.ts'
export {
  parseTokenListingQuery,
  renderTokenEntry,
  renderTokenListing,
  type TokenListingContext,
  type TokenListingEntry,
  type TokenListingQuery,
} from './reads/token-listing.ts'
export { readToken, renderToken } from './reads/token-render.ts'
export { type LinkLookup, refuseCallee, refuseCaller } from './request/authorize-link.ts'
export { authorizePinned, authorizeRequest } from './request/authorize-request.ts'
export type { Descriptor, DescriptorError } from './request/descriptor.ts'
export { discoverService, RAW_SERVICE_ID_PREFIX } from './request/discover-service.ts'
export { redirectToHttps } from './request/https-redirect.ts'
export { readInterstitialQuery, wantsInterstitial, withBypass } from './request/interstitial.ts'
export { QUIET_LIMITS, QUIET_MS, type QuietSender, QuietSenders } from './request/quiet-senders.ts'
export { REQUEST_MESSAGES } from './request/request-messages.ts'
export { computeRequestTimeouts, type RequestTimeouts, renderGrpcTimeout } from './request/request-timeouts.ts'
export { type ResolveInput, resolveDescriptor, resolveDiscovery } from './request/resolve-descriptor.ts'
export {
  choosesProgram,
  isCacheableSelection,
  isDescriptionHeader,
  isWaiterHeaderName,
  WAITER_HEADER_PREFIX,
  type WaiterHeaders,
} from './request/waiter-headers.ts'
export {
  isKillInForce,
  keepsRunning,
  planAlwaysOnToken,
  planHeldTag,
  planKeptService,
  type WantedService,
} from './rollout/always-on.ts'
export { explainChangedData, mayGoBack } from './rollout/going-back.ts'
export { nextRollout, projectWithdrawals, type RolloutObservation, type RolloutStep } from './rollout/next-rollout.ts'
export { findFallbackId, type VersionLookup } from './rollout/request-variant.ts'
export { isRolledBack } from './rollout/rolled-back.ts'
export { RolloutReader } from './rollout/rollout-reader.ts'
export { maySessionsReach } from './rollout/session-reach.ts'
export { findHeldTokens, type HeldTokens } from './rollout/wakes.ts'
export { findRestoreRule, SHARED_PREFIXES, STORE_PREFIXES, STORED_KINDS } from './store-keys.ts'
export {
  findVersion,
  isOpenVersion,
  isSelectorInUse,
  type KnownVersion,
  listKnownVersions,
  listOwnWrites,
  versionIdOf,
} from './tokens/addressed-version.ts'
export type { Discovery, Maintenance } from './tokens/discovery.ts'
export { findHostToken, isOwnHostName, localAddress } from './tokens/host-token.ts'
export { type LockRecord, releaseLock } from './tokens/lock-record.ts'
export {
  describeObject,
  namespaceOfUser,
  namespaceUser,
  OBJECT_API_VERSION,
  OBJECT_GROUP,
  OBJECT_KIND,
  OBJECT_NAME,
  OBJECT_PLURAL,
  OBJECT_VERSION,
  type ObjectName,
  objectNameOf,
  objectTokenName,
} from './tokens/object-names.ts'
export { objectOfToken, referToObject, refuseOtherWriter } from './tokens/object-token.ts'
export { commitOf, commitVariables, type GitCommit, shortCommitId } from './tokens/token-commit.ts'
export { tokenEtag, tokenVersion } from './tokens/token-etag.ts'
export { findTokenKeyProblems, type TokenKeyProblem } from './tokens/token-keys.ts'
export { listLinks, listWoken, readTarget } from './tokens/token-links.ts'
export { computeTokenMetadata } from './tokens/token-metadata.ts'
export {
  checkTokenName,
  chooseTokenNameForPost,
  chooseTokenNameForRead,
  type TokenNameSources,
  tokenError,
} from './tokens/token-name.ts'
export { truncateHistory } from './tokens/token-record.ts'
export { mayHaveDomain, readTokenSummary, summarizeToken, type TokenSummary } from './tokens/token-summary.ts'
export { isTagName, joinVersionName, splitVersionName, TAG_RULE, type VersionName } from './tokens/version-names.ts'
export { HISTORY_LENGTH_MAX, validateServicesConfig } from './validate-config.ts'
export { decodeLoosely, decodeText } from './values/decode-text.ts'
export { foldHost, hostKey, hostReadings, withoutPort } from './values/host-names.ts'
export { formatIsoTime, parseIsoTime } from './values/iso-time.ts'
export {
  canonicalJson,
  isJsonObject,
  type JsonLimits,
  type JsonObject,
  ownValue,
  parseLimitedJson,
} from './values/json.ts'
export { compilePattern, type Pattern } from './values/pattern.ts'
export type { ValueSchema } from './values/value-checks.ts'
export { chooseVersion, type VersionChoice } from './versions/choose-version.ts'
export { decideLock, type LockInput, type LockMember, type LockWait } from './versions/decide-lock.ts'
export { extendFallback, RELEASE_STEP_SECS_MAX } from './versions/extend-fallback.ts'
export { FAILURE_KINDS, type FailureCounts, type FailureKind } from './versions/failure-kinds.ts'
export { formerVersions, latestUpdateMs } from './versions/former-versions.ts'
export { findCrashLoop } from './versions/judge-starts.ts'
export {
  bucketBounds,
  estimateQuantileMs,
  LATENCY_BUCKETS,
  latencyBucket,
  medianBucket,
} from './versions/latency-histogram.ts'
export { MIGRATIONS_ENTRY, refuseMigration } from './versions/migration-under-tags.ts'
export { Probation, type TrafficLook, type VersionTraffic, type VersionVerdict } from './versions/probation.ts'
export { findReplaced, listReplaced, planPromotion } from './versions/promotion.ts'
export {
  joinTokenSets,
  ReferenceHistory,
  TOKEN_SETS_PER_SERVICE_MAX,
  type TokenSets,
} from './versions/reference-history.ts'
export {
  computeStaleness,
  renderReference,
  type ServiceReference,
  type Staleness,
} from './versions/references.ts'
export {
  BECAME_LATEST,
  explainUnpinned,
  listTagsAtStake,
  type PresentToken,
  refuseAddress,
  refuseAllTags,
  refuseSecretsOfPinned,
  refuseVersion,
  warnOfTags,
} from './versions/refuse-version.ts'
export {
  descriptionKey,
  type FindRollout,
  isLatestWithdrawn,
  isPresumedSettled,
  isSettled,
  mayStandIn,
  OVERTIME_MS,
  PROBATION_MS,
  type RolloutRecord,
  usesFallback,
} from './versions/rollout-record.ts'
export {
  changesOf,
  editableOf,
  listKeptAccess,
  listVersions,
  planRollback,
  resolvePinned,
  resolveVersion,
  type TokenVersion,
  type VersionContext,
} from './versions/token-versions.ts'
export type { TrafficFigures } from './versions/traffic-log.ts'
export { findWithdrawal, type WithdrawalRecord } from './versions/withdrawal.ts'
export type { Withdrawal, WithdrawalCode } from './versions/withdrawal-record.ts'
export { findStatedWorkers, type StatedWorkers } from './workers/find-stated-workers.ts'
export { FILE_SETTINGS_VARIABLE } from './workers/servers.ts'
export { findUnmetCondition, isNamed, type Preconditions } from './writes/preconditions.ts'
export { endTag, setTag, TAG_EXPIRY_HOURS_MAX, TAGS_PER_TOKEN_MAX, type TagWish } from './writes/tag-write.ts'
export { authorizeTokenPost } from './writes/token-authorization.ts'
export { ADMIN_TOKEN_BODY_LIMITS, invalidJson, parseTokenBody, TOKEN_BODY_LIMITS } from './writes/token-body.ts'
export { decideTokenDelete, type TokenDeleteDecision } from './writes/token-delete.ts'
export { decideTokenPost, type TokenPostDecision } from './writes/token-post.ts'
export { validateTokenBody } from './writes/validate-token-body.ts'
export { explainUnknown, findUnknown, listLaterKeys, listNovelties } from './writes/version-gate.ts'
export { warnOfWakes } from './writes/wake-warnings.ts'
