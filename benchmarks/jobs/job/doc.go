// Program job is the word count of benchmarks/jobs in a process of its own. It runs until its standard input closes.
package main
