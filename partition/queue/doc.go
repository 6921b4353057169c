// Package queue is the core of one queue on one partition: which records are out, until when, and which are done.
package queue
