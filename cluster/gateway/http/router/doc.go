// Package router is what the HTTP routes have in common: admission, bodies, responses, errors, streaming, and the one OpenAPI
// document that describes them. The HTTP gateway serves them; it owns the connections and authentication.
//
//	request → Gate: origin, authentication → the guarded port, or 503 → route(Call) → JSON, or Stream → StreamWriter
//	                                                                      └ error → Set.Refuse, or {"error":{code,message,hint}}
//
// A package with routes mounts a Set, with the part of the document that describes it:
//
//	//go:embed openapi.json
//	var openAPI []byte
//
//	r.Mount(router.Set{OpenAPI: openAPI, Routes: map[string]router.Route{
//		"GET /api/v1/things/{name}": func(c *router.Call) error {
//			if err := c.Need(access.Describe); err != nil {
//				return err
//			}
//			return c.JSON(http.StatusOK, thing(c.PathValue("name")))
//		},
//	}})
//
// The part is {"paths":…,"components":{"schemas":…}} in OpenAPI 3.1. An operation that names no default response gets the error
// above, which is #/components/schemas/Error. Package routertest checks routes against the document.
//
// Invariants:
//   - A page in a browser can change nothing unless this listener served it (CSRF protection).
//   - No route runs and no body is read before the set's Gate has authenticated the caller. Each body is bounded.
//   - Behind a Meter, bodies and unsent responses are charged to the node's memory. Deadlines count progress, and a client that stalls
//     while it holds memory that others need is cut off.
//   - A route that produces or fetches records calls Call.Throttle first, and counts what it sends, so quotas hold across
//     connections.
//   - Streaming responses are bounded in number. Each ends when its client disconnects or stops reading, and when the node shuts
//     down; the gateway's timeouts do not end it.
//
// It must not know what a route does.
package router
