/** The SSH user option, for a driver's block and the top level of the configuration. */
import * as v from 'valibot';

/** A directory account has a domain, as in `first.last@corp.example.com`. */
export const USER_NAME = /^[A-Za-z_][A-Za-z0-9_.-]{0,31}(@[A-Za-z0-9][A-Za-z0-9.-]{0,63})?$/;
export const SshUser = v.pipe(v.string(), v.regex(USER_NAME, 'must be a user name such as root'));
