// Package sitetest tests the parts of a mirror without a node. The other cluster is kfake, and this one is a mirror.Logs in memory that
// fails the test when a part breaks the contract.
//
// It must not import a part.
package sitetest
