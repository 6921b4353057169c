// Package rows reads an application's state stores for callers that do not have its Go types: the command line and the HTTP API.
//
//	the application's graph → Store → Query.Rows → bytes → Text or JSON, by the store's formats
//
// It must not know the caller's identity: authorization is the Querier's job.
package rows
