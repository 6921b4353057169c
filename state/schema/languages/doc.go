// Package languages lists all schema languages. It is separate so that a program can link only the languages that it needs.
package languages
