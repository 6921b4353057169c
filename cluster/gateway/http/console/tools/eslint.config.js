import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  {
    languageOptions: {globals: globals.browser},
    rules: {
      'eqeqeq': ['error', 'always', {null: 'ignore'}],
      'max-len': ['error', 140],
      'max-lines': ['error', 600],
      'max-lines-per-function': ['error', {max: 70, skipComments: true}],
      'no-eval': 'error',
      'no-implied-eval': 'error',
      'no-new-func': 'error',
      // A forgotten import or parameter would silently be one of these properties of the window.
      'no-restricted-globals': ['error', 'close', 'confirm', 'event', 'find', 'length', 'name', 'open', 'status', 'stop', 'top'],
      'no-var': 'error',
      'prefer-const': ['error', {destructuring: 'all'}],
    },
  },
];
