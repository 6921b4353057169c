package site

// mustNotHavePanicked passes on the panic of another goroutine.
func mustNotHavePanicked(err error) {
	if err != nil {
		panic(err)
	}
}
