package caller

import "context"

// Await turns an asynchronous request to a port into a blocking call: ask gets the callback that delivers the response. If ctx
// ends first, the request continues and its response is dropped.
func Await[A any](ctx context.Context, ask func(done func(A))) (A, error) {
	answer := make(chan A, 1)
	ask(func(a A) { answer <- a })
	select {
	case a := <-answer:
		return a, nil
	case <-ctx.Done():
		var none A
		return none, ctx.Err()
	}
}
