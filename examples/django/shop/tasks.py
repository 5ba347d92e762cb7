from django.contrib.auth.models import User
from django.tasks import task


@task
def send_welcome(user_id):
    user = User.objects.get(pk=user_id)
    # A real application would send an email here.
    return f"Welcome, {user.username}!"
