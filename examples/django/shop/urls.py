from django.contrib.auth.models import User
from django.http import Http404, JsonResponse
from django.tasks.exceptions import TaskResultDoesNotExist, TaskResultMismatch
from django.urls import path
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_POST

from shop.tasks import send_welcome


@csrf_exempt  # so that you can try it with curl
@require_POST
def sign_up(request):
    user = User.objects.create_user(request.POST["name"])
    result = send_welcome.enqueue(user.pk)
    return JsonResponse({"id": result.id}, status=202)


def welcome(request, result_id):
    try:
        result = send_welcome.get_result(result_id)
    except TaskResultDoesNotExist, TaskResultMismatch:
        raise Http404 from None
    message = result.return_value if result.status == "SUCCESSFUL" else None
    return JsonResponse({"status": result.status, "message": message})


urlpatterns = [path("sign-up", sign_up), path("welcome/<result_id>", welcome)]
