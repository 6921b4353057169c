// The users that have a stored password.
import {ApiError, path, query, send} from './api.js';
import {caution} from './details.js';
import {ask, confirm} from './dialog.js';
import {h} from './dom.js';
import {Listing, rowButton} from './listing.js';
import {changeAccess} from './lockout.js';
import {badge, button, field, input} from './parts.js';

/** @import {Watched} from './api.js' */
/** @import {Me} from './identity.js' */
/** @typedef {{name: string, mechanisms: string[]}} User */

const secret = {type: 'password', autocomplete: 'new-password', required: true};

const passwordFields = () => [
  field('Password', input('password', secret)), field('Repeat the password', input('repeated', secret)),
  h('p.faint', 'Use a long random password. It cannot be shown again.'),
];

/** @param {Record<string, string>} values */
function passwordOf({password, repeated}) {
  if (password !== repeated) throw new ApiError(400, {message: 'The two passwords differ.'});
  return password;
}

/** @param {() => unknown} refresh */
const createUser = refresh => ask({
  title: 'New user', action: 'Create', body: [field('Name', input('name', {required: true})), passwordFields()],
  run: values => send('POST', 'users', {name: values.name.trim(), password: passwordOf(values)}).then(refresh),
});

/** @type {(name: string, own: boolean) => void} */
const changePassword = (name, own) => ask({
  title: `Password of ${name}`, action: 'Change password',
  body: [
    own ? caution('This is your own password. The browser will ask you for the new one.') :
      h('p', 'Open connections continue. New ones need the new password.'),
    passwordFields(),
  ],
  run: values => send('PATCH', path`users/${name}`, {password: passwordOf(values)}),
});

/** @type {(name: string, refresh: () => unknown) => void} */
const deleteUser = (name, refresh) => confirm('Delete user', name,
  'Its connections are closed. Its ACLs and quotas stay, and apply to a later user of this name.',
  () => changeAccess('DELETE', path`users/${name}`, null, refresh));

/**
 * @param {AbortSignal} signal
 * @param {Watched<Me>} identity
 */
export function usersView(signal, identity) {
  const own = (/** @type {User} */ user) => user.name === identity.data?.user;
  /** @type {Listing<User>} */
  const list = new Listing(signal, {
    title: 'Users with a password', route: 'users', find: 'Find a user', key: u => u.name,
    none: 'No password is stored. The user admin, and users of certificates and tokens, are not listed.',
    fields: [
      ['User', u => [h('a.name', {href: `#/access/acls${query({user: u.name})}`}, u.name), own(u) && badge('you', 'info')]],
      ['Mechanisms', u => u.mechanisms.join(', '), 'minor'],
      ['', u => h('div.actions',
        rowButton('Change password', `of ${u.name}`, () => changePassword(u.name, own(u))),
        rowButton('Delete', u.name, () => deleteUser(u.name, list.refresh)))],
    ],
  });
  return () => list.view(button('New user', () => createUser(list.refresh), {class: 'primary'}));
}
