/**
 * Stands in for ssh2's Poly1305, which ssh2 loads at once although only the cipher chacha20-poly1305 uses it. It is
 * WebAssembly, for which Node.js 20 reserves 10 GB of address space, so `ulimit -v` would otherwise end every command.
 */
function unavailable() {
  throw new Error('The cipher chacha20-poly1305 requires 10 GB of address space. Raise the limit with ulimit -v.');
}

module.exports = async () => {
  try {
    new WebAssembly.Memory({ initial: 1 });
  } catch {
    return { _malloc: () => 0, cwrap: () => unavailable };
  }
  return require('ssh2/lib/protocol/crypto/poly1305.js')();
};
