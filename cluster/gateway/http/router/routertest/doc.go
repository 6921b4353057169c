// Package routertest checks routes against the OpenAPI document that their node serves.
//
//	client := routertest.Client(t, "http://"+node.HTTPAddr(), nil)
//
// fails the test if the mounted patterns and the document differ, and returns a client that fails it for each response whose
// route, status, type or JSON is not as described. Lines of JSON and server-sent events are checked one by one as they are read,
// against the schema of their type or as the error that may end them.
//
// It is for tests only.
package routertest
