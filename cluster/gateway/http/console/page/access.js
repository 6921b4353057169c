// Users, ACLs and quotas, below who is signed in.
import {aclsView} from './acls.js';
import {watch} from './api.js';
import {caution, properties} from './details.js';
import {h} from './dom.js';
import {badge, card, heading, loaded} from './parts.js';
import {quotasView} from './quotas.js';
import {usersView} from './users.js';

/** @import {Watched} from './api.js' */
/** @import {Me} from './identity.js' */
/** @import {Page} from './pages.js' */

const views = [
  {path: 'users', title: 'Users', make: usersView},
  {path: 'acls', title: 'ACLs', make: aclsView},
  {path: 'quotas', title: 'Quotas', make: quotasView},
];

const securityOff = () => caution(h('strong', 'Security is off. '),
  'Anyone who reaches this node may read, write and delete everything. Users and ACLs can be prepared here, and take effect when the ',
  'nodes are started with ', h('code', '--secure'), '. Quotas already apply; every client is the user ANONYMOUS.');

/** @param {Me} me */
const session = me => card('Signed in', me.super && badge('super user', 'info'), properties(
  ['User', me.user], ['Method', me.method], ['Address', me.host],
  ['Allowed on the cluster', me.super ? 'everything, without ACLs' : me.cluster_operations.join(', ') || 'nothing'],
));

/** @type {Page} */
export function accessPage(signal, tab) {
  /** @type {Watched<Me>} */
  const identity = watch('whoami', signal, 5000);
  const current = views.find(v => v.path === tab) ?? views[0], view = current.make(signal, identity);
  return () => [
    heading('Access'),
    loaded(identity, me => me.authentication ? session(me) : securityOff()),
    h('nav.tabs', {'aria-label': 'Views'},
      views.map(v => h('a', {href: `#/access/${v.path}`, 'aria-current': v === current && 'page'}, v.title))),
    view(),
  ];
}
