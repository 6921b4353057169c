export {acceptCompletion, autocompletion, CompletionContext, completionKeymap} from '@codemirror/autocomplete';
export {defaultKeymap, history, historyKeymap} from '@codemirror/commands';
export {json} from '@codemirror/lang-json';
export {keywordCompletionSource, PostgreSQL, sql, SQLDialect} from '@codemirror/lang-sql';
export {bracketMatching, HighlightStyle, syntaxHighlighting, syntaxTree} from '@codemirror/language';
export {linter, setDiagnostics} from '@codemirror/lint';
export {Compartment, EditorState, Prec} from '@codemirror/state';
export {drawSelection, EditorView, keymap, lineNumbers, placeholder} from '@codemirror/view';
export {tags} from '@lezer/highlight';
