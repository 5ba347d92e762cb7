// Command grpcgo runs protoc-gen-go-grpc and moves its stubs to a package of their own, like those of Connect. In the
// package of the messages they would link gRPC into every program that uses the SDK.
package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path"
	"regexp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/pluginpb"
)

const module = "corvo.dev/corvo/gen/go"

var packageClause = regexp.MustCompile(`(?m)^package (\w+)$`)

func main() {
	plugin := exec.Command("go", "tool", "protoc-gen-go-grpc")
	plugin.Stdin, plugin.Stderr = os.Stdin, os.Stderr
	bytes, err := plugin.Output()
	must(err)
	response := new(pluginpb.CodeGeneratorResponse)
	must(proto.Unmarshal(bytes, response))
	for _, file := range response.File {
		move(file)
	}
	bytes, err = proto.Marshal(response)
	must(err)
	_, err = os.Stdout.Write(bytes)
	must(err)
}

// move imports the messages without a prefix, because the stubs name them so.
func move(file *pluginpb.CodeGeneratorResponse_File) {
	folder, name := path.Split(file.GetName())
	own := packageClause.FindStringSubmatch(file.GetContent())[1] + "grpc"
	head := fmt.Sprintf("package %s\n\nimport . %q", own, path.Join(module, folder))
	file.Name = new(path.Join(folder, own, name))
	file.Content = new(packageClause.ReplaceAllLiteralString(file.GetContent(), head))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
