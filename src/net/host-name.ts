/** The maximum length of a host name (HOST_NAME_MAX on Linux). */
const HOST_NAME_MAX = 64;

/** Reduces an engine's host name to one word, because warnings print it and a worker could report a whole sentence. */
export const asHostName = (reported: string): string => reported.replaceAll(/[^\w.-]+/g, '?').slice(0, HOST_NAME_MAX);
