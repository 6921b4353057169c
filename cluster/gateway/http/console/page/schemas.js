// The subjects of the schema registry, and the versions of one.
import {path, query, send, watch} from './api.js';
import {properties} from './details.js';
import {confirm, confirmAction} from './dialog.js';
import {h, redraw} from './dom.js';
import {Listing, rowButton} from './listing.js';
import {live} from './live.js';
import {address, badge, button, card, changed, check, heading, link, loaded, loading, notLoaded, table, tabs} from './parts.js';
import {editLevel, languages, textOf, watchSchema} from './registry.js';
import {params} from './url.js';

/** @import {Watched} from './api.js' */
/** @import {View} from './dom.js' */
/** @import {Page} from './pages.js' */
/** @import {Reference, Subject, Summary, Version} from './registry.js' */

const within = ['Schemas', '#/schemas'];

/**
 * Shows a view once its module, which brings a library, has arrived.
 * @param {Promise<View>} coming
 * @returns {View}
 */
function deferred(coming) {
  /** @type {View} */
  let view = loading;
  coming.then(made => view = made, error => view = () => notLoaded('This view', error)).then(redraw);
  return () => view();
}

/** @type {(signal: AbortSignal, subject?: Subject) => View} */
const editorView = (signal, subject) => deferred(import('./schema-editor.js').then(m => m.schemaEditor(signal, subject)));

/** @type {(signal: AbortSignal, subject: Subject) => View} */
const comparisonView = (signal, subject) => deferred(import('./schema-diff.js').then(m => m.comparison(signal, subject)));

/** @param {Summary} s */
const levelOf = s => [s.compatibility, !s.own_compatibility && h('span.faint', ' by default')];

/** @type {Page} */
export function schemasPage(signal) {
  if (params().has('new')) {
    const editor = editorView(signal);
    return () => [heading('New schema', {within}), editor()];
  }
  let deleted = false;
  /** @type {Listing<Summary>} */
  const list = new Listing(signal, {
    title: 'Subjects', route: 'subjects', find: 'Find a subject', key: s => s.name, filter: contains => ({contains, deleted}),
    none: 'No schemas to show. Serializers register theirs with the first record.', everyMs: 5000,
    fields: [
      ['Subject', s => [link('schemas', s.name), s.deleted && badge('deleted')]], ['Format', s => languages[s.type]],
      ['Compatibility', levelOf, 'minor'], ['Version', s => s.latest, 'number'], ['Schema id', s => s.id, 'number minor'],
    ],
  });
  const onchange = changed(checked => {
    deleted = checked;
    list.load();
  });
  return () => [
    heading('Schemas', {actions: list.data && [
      button(`Default compatibility: ${list.data.compatibility}`, () => editLevel('', list.data.compatibility, list.refresh)),
      button('New schema', () => location.hash = '#/schemas?new', {class: 'primary'}),
    ]}),
    list.view(check('Show deleted', {onchange})),
  ];
}

/** @type {(subject: string, version: number, text: string) => unknown} */
const versionLink = (subject, version, text) => h('a.name', {href: address('schemas', subject, 'versions') + query({version})}, text);

/** @param {Reference[]} all */
const references = all => h('ul', all.map(r =>
  h('li', versionLink(r.subject, r.version, `${r.subject}, version ${r.version}`), ' as ', h('code', r.name))));

const softWarning = 'Existing records stay readable. A deleted version no longer counts in compatibility checks.';
const permanentWarning = 'Records that were written with it may become unreadable. This cannot be undone.';

/** @param {Subject} subject */
function deleteSubject({name, deleted}) {
  confirm(deleted ? 'Delete permanently' : 'Delete subject', name, deleted ? permanentWarning : softWarning, async () => {
    await send('DELETE', path`/subjects/${name}` + query({permanent: deleted}));
    location.hash = '#/schemas';
  });
}

/** @type {(subject: Subject, version: Version, refresh: () => unknown) => void} */
function deleteVersion({name, versions}, {version, deleted}, refresh) {
  const route = path`/subjects/${name}/versions/${version}`;
  if (!deleted) return confirmAction(`Delete version ${version}`, softWarning, () => send('DELETE', route).then(refresh));
  confirm(`Delete version ${version} permanently`, name, permanentWarning, async () => {
    await send('DELETE', `${route}?permanent=true`);
    if (versions.length > 1) await refresh();
    else location.hash = '#/schemas';
  });
}

/** @type {(signal: AbortSignal, first: Subject, known: Watched<Subject>) => View} */
function versionsView(signal, first, known) {
  const wanted = Number(params().get('version')), subject = () => known.data ?? first;
  const chosen = () => subject().versions.some(v => v.version === wanted) ? wanted : subject().latest;
  const open = (/** @type {number} */ version, end = new AbortController()) =>
    ({version, end, schema: watchSchema(AbortSignal.any([signal, end.signal]), first.name, version)});
  let shown = open(chosen());
  const list = table('Versions', (/** @type {Version} */ v) => v.version, [
    ['Version', 'version', v => [versionLink(first.name, v.version, `Version ${v.version}`), v.deleted && badge('deleted')]],
    ['Schema id', 'id', null, 'number'],
    ['Actions', null, v => rowButton('Delete', `version ${v.version}`, () => deleteVersion(subject(), v, known.refresh)), 'number'],
  ]);
  return () => {
    if (shown.version !== chosen()) {
      shown.end.abort();
      shown = open(chosen());
    }
    const v = subject().versions.find(one => one.version === shown.version), topic = first.name.replace(/-(key|value)$/, '');
    return h('div.beside',
      v && card(`Version ${v.version}`, v.deleted ? badge('deleted') : v.version === subject().latest && badge('latest', 'info'),
        properties(['Schema id', v.id], ['Format', languages[v.type]], ['Compatibility', levelOf(subject())],
          live.state?.topics[topic] && ['Topic', link('topic', topic)],
          v.references.length > 0 && ['References', references(v.references)],
          v.referenced_by.length > 0 && ['Referenced by', references(v.referenced_by)]),
        loaded(shown.schema, schema => h('pre.source', {tabindex: 0}, textOf(schema)))),
      card('All versions', null, list(subject().versions.toReversed())));
  };
}

/** @type {Page} */
export function subjectPage(signal, name, tab = 'versions') {
  /** @type {Watched<Subject>} */
  const known = watch(path`subjects/${name}`, signal, 5000);
  const make = new Map([['compare', comparisonView], ['register', editorView]]).get(tab) ?? versionsView;
  /** @type {View | undefined} */
  let view;
  return () => {
    const s = known.data;
    return [
      heading(name, {
        within, beside: s && [s.deleted && badge('deleted'), s.mode !== 'READWRITE' && badge(s.mode, 'warn')],
        actions: s && [
          button('Set compatibility', () => editLevel(name, s.own_compatibility ? s.compatibility : '', known.refresh)),
          button(s.deleted ? 'Delete permanently' : 'Delete subject', () => deleteSubject(s), {class: 'danger'}),
        ],
      }),
      tabs('schemas', name, tab, ['Versions', 'Compare', 'Register']),
      loaded(known, subject => (view ??= make(signal, subject, known))()),
    ];
  };
}
