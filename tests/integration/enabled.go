//go:build integration

package integration

const enabled = true
