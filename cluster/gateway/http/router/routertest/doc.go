// Package routertest holds routes to the OpenAPI document that their member serves.
//
//	client := exchangetest.Client(t, "http://"+member.HTTPAddr(), nil)
//
// fails the test where the mounted patterns and the document differ, and returns a client that fails it for each answer whose
// route, status, type or JSON is not as described. Lines of JSON and server-sent events are checked one by one as they are read,
// against the schema of their type or as the error that may end them.
//
// It is for tests only.
package routertest
