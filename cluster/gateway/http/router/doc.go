// Package router is what the routes of the HTTP API have in common: admission, bodies, answers, errors, answers that go on, and
// the one OpenAPI document that describes them. The HTTP door serves them; it owns the connections and the logins.
//
//	request → Gate: its origin, who asks → the guarded port, or 503 → route(Call) → JSON, or Stream → Outlet
//	                                                                        └ error → Set.Refuse, or {"error":{code,message,hint}}
//
// A package with routes mounts a Set, with the part of the document that describes it:
//
//	//go:embed openapi.json
//	var openAPI []byte
//
//	door.Mount(exchange.Set{OpenAPI: openAPI, Routes: map[string]exchange.Route{
//		"GET /api/v1/things/{name}": func(c *exchange.Call) error {
//			if err := c.Need(access.Describe); err != nil {
//				return err
//			}
//			return c.JSON(http.StatusOK, thing(c.PathValue("name")))
//		},
//	}})
//
// The part is {"paths":…,"components":{"schemas":…}} in OpenAPI 3.1. An operation that names no default response gets the error
// above, which is #/components/schemas/Error. Package exchangetest holds routes to the document.
//
// Invariants:
//   - A page in a browser changes nothing, unless it came from this door.
//   - No route runs and no body is read for who has no login. A body is bounded, and so are those of all requests together.
//   - A route that moves records says so first (Call.Moves), and counts those that it sends. So quotas hold across connections.
//   - Answers that go on are bounded in number. Each ends with its client and with the member, and when its client takes nothing
//     for a while; the door's timeouts do not end it.
//
// It must not know what a route does.
package router
