module github.com/millstream-io/millstream/tests/browser

go 1.26.0

require (
	github.com/chromedp/cdproto v0.160.1 // indirect
	github.com/chromedp/chromedp v0.24.0 // indirect
	github.com/go-json-experiment/json v0.0.0-20260213210345-44df1a37e875 // indirect
)

require github.com/millstream-io/millstream v0.0.0

replace github.com/millstream-io/millstream => ../..
