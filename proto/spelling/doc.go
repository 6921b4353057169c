// Package spelling finds the word that somebody meant to write: a key of a topic, a command, a column, a keyword.
//
// The distance of two words is the number of bytes to insert, delete or change; a swap of two neighbours counts as one.
//
// It must not know what the words mean, nor how an error is worded.
package spelling
