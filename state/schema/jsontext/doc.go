// Package jsontext reads the schemas that are written in JSON, as editors save them and with errors that name the line.
package jsontext
