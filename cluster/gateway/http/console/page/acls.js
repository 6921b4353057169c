// ACLs: listing, adding and deleting them, and checking what they allow.
import {ApiError, get, query} from './api.js';
import {errorLine} from './details.js';
import {ask, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {Listing, rowButton} from './listing.js';
import {changeAccess} from './lockout.js';
import {badge, button, changed, check, field, input, select} from './parts.js';
import {params, setParams} from './url.js';

/**
 * @typedef {{user: string, host: string, permission: string, operation: string, resource_type: string, name: string, prefix: boolean,
 *   warning?: string}} ACL
 */

/** @type {Record<string, {operations: string[], hint: string}>} */
const resources = {
  'topic': {
    operations: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
    hint: 'A producer needs write. A consumer needs read, and read on its group. Schemas use the ACLs of their topic.',
  },
  'group': {
    operations: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
    hint: 'Read lets a consumer join the group, or use a queue of that name.',
  },
  'transactional-id': {operations: ['write', 'describe'], hint: 'A transactional producer needs write.'},
  'subject': {operations: ['read', 'write'], hint: 'A core NATS subject, which may have the wildcards * and >.'},
  'cluster': {
    operations: ['describe', 'alter', 'create', 'describe-configs', 'alter-configs', 'cluster-action', 'idempotent-write'],
    hint: 'A user with alter on the cluster can grant themselves everything.',
  },
};
const types = Object.keys(resources);

/** @param {ACL} acl */
const userOf = acl => acl.user === '*' ? 'every user' : acl.user;

/** @param {ACL} acl */
function resourceOf({resource_type: type, name, prefix}) {
  if (type === 'cluster') return 'the cluster';
  if (prefix) return `every ${type} starting with ${name}`;
  return name === '*' && type !== 'subject' ? `every ${type}` : `${type} ${name}`;
}

/** @param {ACL} acl */
const scopeOf = acl => resourceOf(acl) + (acl.host === '*' ? '' : `, from ${acl.host}`);

/** @param {ACL} acl */
const permissionOf = acl => badge(`${acl.permission} ${acl.operation}`, acl.permission === 'allow' ? 'good' : 'bad');

/** @param {ACL} acl */
const sentence = acl => `${acl.permission} ${userOf(acl)} ${acl.operation} on ${scopeOf(acl)}`;

/** @type {(user: string, refresh: () => unknown) => void} */
function addACLs(user, refresh) {
  let type = 'topic';
  ask({
    title: 'New ACL', action: 'Add',
    body: () => [
      h('div.row', field('User; * for all', input('user', {value: user, required: true})),
        field('Permission', select('permission', ['allow', 'deny']))),
      h('div.row', field('Resource', select('type', types, {onchange: changed(v => type = v)})),
        type !== 'cluster' && field(`Name; ${type === 'subject' ? '>' : '*'} for all`, input('name', {required: true}))),
      !['cluster', 'subject'].includes(type) && check('Every name that starts with it', {name: 'prefix'}),
      h('fieldset.choices', {key: type}, h('legend', 'Operations'),
        [...resources[type].operations, 'all'].map(value => check(value, {name: 'operation', value}))),
      h('p.faint', resources[type].hint),
      field('From one IP address only', input('host', {placeholder: 'any address'})),
    ],
    run(v, form) {
      const acls = new FormData(form).getAll('operation').map(operation => ({
        user: v.user.trim(), host: v.host.trim(), permission: v.permission, operation, resource_type: type, name: v.name?.trim(),
        prefix: Boolean(v.prefix),
      }));
      if (!acls.length) throw new ApiError(400, {message: 'Choose at least one operation.'});
      return changeAccess('POST', 'acls', {acls}, refresh);
    },
  });
}

/** @type {(acl: ACL, refresh: () => unknown) => void} */
const deleteACL = (acl, refresh) => confirmAction('Delete ACL',
  [h('strong', sentence(acl)), '. Deleting it also affects open connections.'],
  () => changeAccess('POST', 'acls/delete', {acls: [acl]}, refresh));

/** @param {string} user */
function checkAccess(user) {
  let type = 'topic';
  /** @type {{allowed: boolean, reason: string} | null} */
  let result = null;
  ask({
    title: 'Check access', action: 'Check',
    body: () => [
      h('div.fields', {oninput: changed(() => result = null)},
        h('div.row', field('User', input('user', {value: user, required: true})), field('From the IP address', input('host'))),
        h('div.row', field('Resource', select('resource_type', types, {onchange: changed(v => type = v)})),
          type !== 'cluster' && field('Name', input('name', {required: true}))),
        field('Operation', select('operation', resources[type].operations))),
      h('p.verdict', {role: 'status'}, result && [result.allowed ? badge('allowed', 'good') : badge('denied', 'bad'), ' ', result.reason]),
    ],
    async run(values) {
      result = await get(`acls/explain${query(values)}`);
      return false;
    },
  });
}

/** @param {AbortSignal} signal */
export function aclsView(signal) {
  const user = params().get('user') ?? '';
  let type = params().get('type') ?? '';
  /** @type {Listing<ACL>} */
  const list = new Listing(signal, {
    title: user ? `ACLs that name ${user}` : 'All ACLs', route: 'acls', find: 'Find an ACL', everyMs: 5000,
    key: acl => JSON.stringify(acl), filter: contains => ({contains, user, resource_type: type}),
    none: 'No ACLs. With security on, a user may do only what an ACL allows.',
    fields: [
      ['User', userOf, 'wrap'],
      ['Permission', acl => [permissionOf(acl), ' on ', scopeOf(acl), errorLine(acl.warning)], 'wrap'],
      ['', acl => rowButton('Delete', sentence(acl), () => deleteACL(acl, list.refresh)), 'number'],
    ],
  });
  const onchange = changed(value => {
    type = value;
    setParams({type});
    list.load();
  });
  return () => list.view(
    user !== '' && h('a', {href: '#/access/acls'}, 'Show all users'),
    button('New ACL', () => addACLs(user, list.refresh), {class: 'primary'}), button('Check access', () => checkAccess(user)),
    select('type', [['', 'All resources'], ...types], {'aria-label': 'Resource type', value: type, onchange}));
}
