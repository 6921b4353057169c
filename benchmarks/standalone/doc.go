// Package standalone lets a benchmark start the servers of package tests/servers outside a test.
package standalone
