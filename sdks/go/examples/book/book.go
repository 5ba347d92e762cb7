package book

// Book is to be split.
type Book struct{ Pages int }

// Queue implements corvo.Payload.
func (Book) Queue() string { return "books" }

// Page is one page of a book.
type Page struct {
	Book   string
	Number int
}

// Queue implements corvo.Payload.
func (Page) Queue() string { return "pages" }
