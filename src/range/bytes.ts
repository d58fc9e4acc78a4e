import prettyBytes from 'pretty-bytes';

/** A size as Docker prints it, such as `1.2GB`. */
export const formatBytes = (bytes: number): string => prettyBytes(Math.round(bytes), { space: false });
