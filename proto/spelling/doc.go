// Package spelling finds the word that a user meant to write, for "did you mean" hints: a topic setting, a command, a column, a
// keyword.
//
// The distance of two words is the number of bytes to insert, delete or change; a swap of two neighbours counts as one.
//
// It must not know what the words mean, nor how an error is worded.
package spelling
