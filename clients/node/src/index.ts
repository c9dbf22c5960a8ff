export type { Run } from "./access";
export type { Check } from "./check";
export { detach, propagate } from "./claims";
export type { Database } from "./databases";
export { FencingError, isLostOwnership, LostOwnership, NotAcquired, NothingChecked, StaleSnapshot } from "./errors";
export { type Claim, type Fences, fences, type Hold, type Key, type Options, withClaim } from "./fences";
export { type Driver, install } from "./install";
export type { Acquire, CallbackLock, Lock, OrderedLock, Unlock } from "./locks";
export type { Fencing } from "./off";
