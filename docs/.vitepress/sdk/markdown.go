// This program prints the documentation of a Go package as Markdown. It takes the import path and the source files.
package main

import (
	"fmt"
	"go/ast"
	"go/doc"
	"go/doc/comment"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path"
	"strings"
)

var positions = token.NewFileSet()
var pkg *doc.Package

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func linkTarget(link *comment.DocLink) string {
	if strings.HasPrefix(link.ImportPath, "corvo.dev/") {
		return path.Base(link.ImportPath) + ".md#" + strings.Trim(link.Recv+"."+link.Name, ".")
	}
	return link.DefaultURL("https://pkg.go.dev")
}

func printEntry(level, name string, declaration ast.Decl, text string) {
	if name != "" {
		fmt.Printf("<a id=%q></a>\n\n%s %s\n\n", name, level, name)
	}
	if declaration != nil {
		fmt.Println("```go")
		must(0, format.Node(os.Stdout, positions, declaration))
		fmt.Println("\n```")
	}
	printer := comment.Printer{DocLinkURL: linkTarget, HeadingID: func(*comment.Heading) string { return "" }}
	for _, block := range pkg.Parser().Parse(text).Content {
		if code, ok := block.(*comment.Code); ok {
			fmt.Printf("```go\n%s```\n\n", code.Text)
		} else {
			fmt.Printf("%s\n", printer.Markdown(&comment.Doc{Content: []comment.Block{block}}))
		}
	}
}

func printMembers(level, prefix string, values []*doc.Value, functions []*doc.Func) {
	for _, value := range values {
		fmt.Printf("<a id=\"%s\"></a>\n\n", strings.Join(value.Names, `"></a><a id="`))
		printEntry("", "", value.Decl, value.Doc)
	}
	for _, function := range functions {
		printEntry(level, prefix+function.Name, function.Decl, function.Doc)
	}
}

func main() {
	var files []*ast.File
	for _, name := range os.Args[2:] {
		files = append(files, must(parser.ParseFile(positions, name, nil, parser.ParseComments)))
	}
	pkg = must(doc.NewFromFiles(positions, files, os.Args[1]))
	fmt.Printf("# Package %s\n\n```go\nimport %q\n```\n\n::: v-pre\n", pkg.Name, pkg.ImportPath)
	printEntry("", "", nil, pkg.Doc)
	printMembers("##", "", append(pkg.Consts, pkg.Vars...), pkg.Funcs)
	for _, each := range pkg.Types {
		printEntry("##", each.Name, each.Decl, each.Doc)
		printMembers("###", "", append(each.Consts, each.Vars...), each.Funcs)
		printMembers("###", each.Name+".", nil, each.Methods)
	}
	fmt.Println(":::")
}
