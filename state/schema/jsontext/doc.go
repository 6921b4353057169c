// Package jsontext parses schemas that are written in JSON, as editors save them, with errors that name the line.
package jsontext
