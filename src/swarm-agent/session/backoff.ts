/**
 * How long a manager that is dialed may take, and how long to wait before dialing again. Pure; `chance` is uniform in
 * [0, 1).
 */

/**
 * `perNodeMs` spreads a whole cluster that lost its leader over about what one leader can shake hands with (1,000 a
 * second). `lastMs` is the longest pause; thousands pause for up to `lastPerNodeMs` each: their tries would come faster
 * than a slow leader can answer, each in vain.
 */
export const BACKOFF = { firstMs: 100, perNodeMs: 1, spreadMsMax: 4000, lastMs: 5000, lastPerNodeMs: 4 } as const;

/**
 * The time that the workers of a large cluster leave to an election and the first writes. With standby connections,
 * no handshake slows them down, and each would ask every manager in vain.
 */
export const electionMs = (nodes: number): number => (nodes < 500 ? 0 : Math.min(750, nodes / 2));

/**
 * How long a manager may take to open a session, and at least `minMs`. Giving up costs a handshake, which is the scarce
 * resource when thousands reconnect. The limit stays below the new leader's wait for late workers (`lastPerNodeMs`).
 */
export const sessionTimeoutMs = (nodes: number, minMs: number): number => Math.max(minMs, 3 * nodes);

/** `rounds` counts the rounds over all known managers since the last session: 0 for the pause after it broke. */
export function backoffMs(rounds: number, nodes: number, chance: number): number {
  const spread = Math.min(BACKOFF.spreadMsMax, BACKOFF.firstMs + nodes * BACKOFF.perNodeMs);
  const last = Math.max(BACKOFF.lastMs, nodes * BACKOFF.lastPerNodeMs);
  const least = rounds === 0 ? electionMs(nodes) : 0;
  return least + (Math.min(last, spread * 2 ** Math.min(rounds, 10)) - least) * chance;
}

/**
 * A leader that thousands dial at once takes seconds to shake all hands; giving up sooner would only make more of them.
 * A machine that is off does not even connect: in the first round few nodes wait for it no longer than an answer takes
 * around the world, or the next leader would call them down meanwhile. Milliseconds.
 */
export const patience = (nodes: number, round: number) => ({
  isPatient: true,
  timeoutMs: round === 1 ? Math.min(4000, 500 + nodes) : 4000,
  handshakeMs: 12_000 + 4 * nodes,
});

/**
 * How long a worker waits for one dial before it also tries the other managers. A new leader reports a worker as down
 * sooner than a hung manager's handshake times out. From 256 nodes on, workers wait for the timeout, because further
 * handshakes would slow the managers down.
 */
export const moveOnMs = (nodes: number): number => 1000 + 50 * nodes;
