/** Ends a simulated script with a message on stderr. */
export class ShellExit extends Error {
  constructor(message, status = 1) {
    super(message);
    this.status = status;
  }
}
