// Package rows reads the stores of an application for who has none of its types: the command line and the HTTP API.
//
//	the application's graph → Store → Query.Rows → bytes → Text or JSON, by the store's formats
//
// It must not know who asks: its Querier does.
package rows
