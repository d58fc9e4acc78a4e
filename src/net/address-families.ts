/**
 * How long a connection by name waits for each address. Node.js abandons an address after 250 ms and never returns to
 * it, so a distant host is unreachable if its other address is IPv6 and this network has none.
 *
 * belt's programs make this the default of their process, which covers their dependencies. The library must not.
 */

/** Longer than any round trip, and short enough to try both families within a connection's time limit, ms. */
export const ADDRESS_ATTEMPT_MS = 1_500;

/** Options for `connect()` and for HTTP agents. */
export const PATIENT_CONNECT = { autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_MS } as const;
