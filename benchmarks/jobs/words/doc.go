// Package words is the word count that benchmarks/jobs runs in a member and in a process of its own. It must link no member.
package words
