// Package languages names all languages of schemas at once. It is apart so that a program links only those that it wants.
package languages
