// Package mongoserver starts MongoDB for tests, by the rules of package servers.
package mongoserver
